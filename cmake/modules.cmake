# The native modules: the engines of `checker`, the file readers of `history`, and the system calls of `node`.
find_package(nanobind CONFIG REQUIRED)

# Builds gong.<package>._native from the remaining arguments. STABLE_ABI takes effect only in release wheels, which set
# `wheel.py-api`.
#
# On free-threaded Python, importing a module without FREE_THREADED switches the GIL on, which hides the races that a
# user is testing for. The modules of `checker` and `history` need no GIL: they have no mutable globals, a reader or a
# search belongs to one call, and columns do not change once they are loaded. Any other module must not be built there.
function(gong_module package)
  nanobind_add_module(${package}_native STABLE_ABI FREE_THREADED NB_STATIC NOMINSIZE ${ARGN})
  set_target_properties(${package}_native PROPERTIES
    OUTPUT_NAME _native LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/${package})
  gong_install(${package}_native ${package})
endfunction()

# -O2 compiles faster, and the searches, which mostly wait for memory, run as fast with it. Code that loops over
# columns (the readers, zones, the sweeps and the replay) is a quarter to a third slower without the inlining of -O3.
set(searches exact search sequential transactions versioned mvcc)

# GCC stops inlining when a large unit has grown by 40 %, which in a unity build leaves even `push_back` as a call.
set(keep_inlining $<$<CXX_COMPILER_ID:GNU>:--param=inline-unit-growth=300>)

file(GLOB sources CONFIGURE_DEPENDS history/native/*.cpp)
gong_module(history ${sources})
gong_options(history_native -O3 ${keep_inlining})

# This module's allocator and its borrowed references rely on the GIL. Replicas then use the Python versions.
if(NOT NB_FREE_THREADED)
  file(GLOB sources CONFIGURE_DEPENDS node/native/*.cpp)
  gong_module(node ${sources})
  gong_options(node_native -O2)
  target_link_libraries(node_native PRIVATE Threads::Threads)
endif()

# The bindings run once for each call from Python, so they need little optimisation.
file(GLOB bindings CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} checker/native/*/bindings.cpp)
list(PREPEND bindings checker/native/bindings.cpp checker/native/common/watch.cpp)
gong_module(checker ${bindings})
target_include_directories(checker_native PRIVATE checker/native)
gong_options(checker_native -O1)

# The checker's engines do not include Python's headers, so ccache shares them between Python versions.
# Of the copies of a template, the linker keeps the first, so the order of the folders can affect their speed.
foreach(folder sweeps exact search sequential zones transactions versioned mvcc common)
  file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} checker/native/${folder}/*.cpp)
  list(REMOVE_ITEM sources ${bindings})
  add_library(checker_${folder} OBJECT ${sources})
  target_include_directories(checker_${folder} PRIVATE checker/native)
  target_compile_options(checker_${folder} PRIVATE $<$<CONFIG:Release>:-fno-stack-protector>)  # as nanobind does
  if(folder IN_LIST searches)
    gong_options(checker_${folder} -O2 -ftree-vectorize ${keep_inlining})
  else()
    gong_options(checker_${folder} -O3 ${keep_inlining})
  endif()
  target_sources(checker_native PRIVATE $<TARGET_OBJECTS:checker_${folder}>)
endforeach()

# The checker counts its allocations before it makes them (checker/native/common/watch.cpp). Where the linker cannot
# redirect `operator new`, as on macOS, the memory limit is only polled.
include(CheckLinkerFlag)
set(wrap_new "LINKER:--wrap=_Znwm,--wrap=_Znam")
check_linker_flag(CXX "${wrap_new}" GONG_LINKER_WRAPS)
if(GONG_LINKER_WRAPS AND CMAKE_SIZEOF_VOID_P EQUAL 8)
  target_link_options(checker_native PRIVATE "${wrap_new}")
  target_compile_definitions(checker_native PRIVATE GONG_WRAP_NEW)
endif()

# nanobind's own library, which the modules share. It has another name on free-threaded Python.
if(TARGET nanobind-static)
  target_compile_options(nanobind-static PRIVATE $<$<CONFIG:Release>:-O2>)
endif()
