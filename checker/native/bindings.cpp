// The `gong.checker._native` module. Each folder exposes its own functions in its `bindings.cpp`. Only those files,
// `common/bindings.hpp` and `common/watch.*` may include Python's headers: modules.cmake compiles all other files
// without them.
#include <nanobind/nanobind.h>

// clang-format off
namespace gong { void bind_replay(nanobind::module_& m); }
namespace gong::exact { void bind(nanobind::module_& m); }
namespace gong::sequential { void bind(nanobind::module_& m); }
namespace gong::mvcc { void bind(nanobind::module_& m); }
namespace gong::search { void bind(nanobind::module_& m); }
namespace gong::sweeps { void bind(nanobind::module_& m); }
namespace gong::transactions { void bind(nanobind::module_& m); }
namespace gong::versioned { void bind(nanobind::module_& m); }
namespace gong::zones { void bind(nanobind::module_& m); }
// clang-format on

NB_MODULE(_native, m) {
  nanobind::set_leak_warnings(false);  // objects that a daemon thread holds at exit are not leaks
  m.doc() = "The native engines of the checker.";
  gong::bind_replay(m);
  gong::exact::bind(m);
  gong::sequential::bind(m);
  gong::mvcc::bind(m);
  gong::search::bind(m);
  gong::sweeps::bind(m);
  gong::transactions::bind(m);
  gong::versioned::bind(m);
  gong::zones::bind(m);
}
