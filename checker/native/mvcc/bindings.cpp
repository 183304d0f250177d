// Exposes the search for a log of writes to `checker/mvcc/native.py`.
#include "common/bindings.hpp"

#include <nanobind/stl/map.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>

#include "common/json_cursor.hpp"
#include "common/watch.hpp"
#include "mvcc/log.hpp"

namespace nb = nanobind;

namespace gong::mvcc {

namespace {

nb::dict as_dict(const Coverage& coverage) {
  nb::dict figures;
  figures["acknowledged"] = coverage.acknowledged;
  figures["without_revision"] = coverage.without_revision;
  figures["snapshots"] = coverage.snapshots;
  figures["rows"] = coverage.rows;
  figures["watches"] = coverage.watches;
  figures["events"] = coverage.events;
  figures["progress_notifications"] = coverage.progress_notifications;
  figures["unwatched"] = coverage.unwatched;
  figures["unanchored"] = coverage.unanchored;
  figures["has_resumed"] = coverage.has_resumed;
  figures["has_shared_revisions"] = coverage.has_shared_revisions;
  return figures;
}

nb::object prove(nb::handle view, std::map<Id, std::string> partial, bool in_real_time, nb::handle limits) {
  const Columns& columns = nb::cast<Columns&>(view.attr("columns").attr("native"));
  const Input input{history_of(view), columns.names, std::move(partial)};
  std::optional<Coverage> coverage;
  watched(limits, [&](const Poll& poll) {
    try {
      const Records records = read_records(input, poll);
      const std::optional<Log> log = find_log(records, poll);
      if (log && is_valid(records, *log, in_real_time, poll)) coverage = coverage_of(records, *log);
    } catch (const UnusualInput&) {
      // Python checks this history.
    }
  });
  return coverage ? nb::object(as_dict(*coverage)) : nb::none();
}

}  // namespace

void bind(nb::module_& m) { m.def("prove_by_log", &prove); }

}  // namespace gong::mvcc
