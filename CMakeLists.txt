# The native parts of gong. Each is optional: one that fails to build is left out, and without a C++20 compiler the wheel
# is pure Python (see the overrides in pyproject.toml).
#
# This is a unity build: the .cpp files of a folder are compiled together, so the standard library is parsed and
# instantiated once for each folder. A name in an anonymous namespace must therefore be unique within its folder.
# Ninja starts the targets in the order of their definitions. The longest come first, so that none is left to run alone.
cmake_minimum_required(VERSION 3.18...4.0)
project(gong LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are no C++ modules, and scanning for them disables unity builds
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_UNITY_BUILD ON)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)

find_package(Python 3.15 COMPONENTS Interpreter Development.Module ${SKBUILD_SABI_COMPONENT})
find_package(Threads REQUIRED)

option(GONG_WERROR "Treat warnings as errors (CI)" OFF)
option(GONG_SANITIZE "Build with address and undefined-behaviour sanitizers" OFF)

# Sets the warnings, the sanitizers, and the optimisation flags (the remaining arguments) of a release build.
# `char` is signed everywhere, as on x86-64, where most tests run.
function(gong_options target)
  target_compile_options(${target} PRIVATE -Wall -Wextra -fsigned-char "$<$<CONFIG:Release>:${ARGN}>")
  if(GONG_WERROR)
    target_compile_options(${target} PRIVATE -Werror)
  endif()
  if(GONG_SANITIZE)
    target_compile_options(${target} PRIVATE -fsanitize=address,undefined -fno-omit-frame-pointer -g1 -O1)
    # With sanitizers, GCC wrongly warns that the contents of an empty std::optional are read.
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
    target_link_options(${target} PRIVATE -fsanitize=address,undefined)
  endif()
endfunction()

add_custom_target(nothing)
install(SCRIPT cmake/optional_parts.cmake)
install(CODE "gong_build_all([[${CMAKE_BINARY_DIR}]] [[${CMAKE_GENERATOR}]])")

# Installs a part into a package of gong if it can be built, and otherwise the output of its build.
function(gong_install target package)
  install(CODE "gong_finish_part([[${CMAKE_BINARY_DIR}]] ${target} [[$<TARGET_FILE:${target}>]])")
  install(TARGETS ${target} DESTINATION gong/${package} OPTIONAL)
endfunction()

function(gong_leave_out part reason)
  install(CODE "gong_note_failure(${part} [[${reason}]])")
endfunction()

include(CheckCXXSymbolExists)
check_cxx_symbol_exists(__GLIBC__ threads.h GONG_HAS_GLIBC)

# The supervisor of runs in virtual time, an executable that is also installed beside gong.node._native. It spends its
# time in the kernel, so it needs little optimisation.
if(CMAKE_SYSTEM_NAME STREQUAL "Linux" AND CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|aarch64)$" AND GONG_HAS_GLIBC)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS harness/virtual/native/*.cpp)
  add_executable(supervisor ${sources})
  target_include_directories(supervisor PRIVATE harness/virtual/native)
  set_target_properties(supervisor PROPERTIES
    OUTPUT_NAME gong-supervisor RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/node)
  gong_options(supervisor -O1)
  gong_install(supervisor node)
endif()

if(Python_FOUND)
  include(cmake/modules.cmake)
else()
  foreach(package checker history node)
    gong_leave_out(${package}_native
      "CMake did not find Python's headers. Install python3-dev or python3-devel, and reinstall gong")
  endforeach()
endif()

# The keeper of each server. It links no C++ runtime, so that it starts quickly.
if(CMAKE_SYSTEM_NAME STREQUAL "Linux")
  add_executable(keeper harness/cluster/native/keeper.cpp)
  set_target_properties(keeper PROPERTIES
    OUTPUT_NAME gong-keeper RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/node)
  gong_options(keeper -O1 -fno-exceptions)
  target_link_options(keeper PRIVATE LINKER:--as-needed)
  gong_install(keeper node)
endif()

# Containers get this library for the Antithesis SDKs. It links no C library, because theirs may be glibc or musl.
if(CMAKE_SYSTEM_NAME STREQUAL "Linux")
  add_library(voidstar MODULE harness/applications/antithesis/native/voidstar.cpp)
  set_target_properties(voidstar PROPERTIES
    PREFIX "" SUFFIX .library LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/node)
  target_compile_options(voidstar PRIVATE -Wall -Wextra -O1 -fno-exceptions -fno-stack-protector)
  target_link_options(voidstar PRIVATE -nostdlib LINKER:-soname,libvoidstar.so)
  gong_install(voidstar node)
endif()

# Servers preload this library for clock faults. It is installed beside gong.node._native, under a name that is not a
# module's. It links no C++ runtime, because it runs inside other people's programs.
if(GONG_HAS_GLIBC)
  file(GLOB sources CONFIGURE_DEPENDS harness/cluster/clocks/native/*.cpp)
  add_library(clock_shim MODULE ${sources})
  set_target_properties(clock_shim PROPERTIES
    PREFIX "" SUFFIX .preload LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/node)
  # glibc declares deadlines as non-null, but accepts null in some functions.
  target_compile_options(clock_shim PRIVATE -fno-exceptions -fno-delete-null-pointer-checks)
  gong_options(clock_shim -O2)
  target_link_options(clock_shim PRIVATE LINKER:--as-needed)
  target_link_libraries(clock_shim PRIVATE ${CMAKE_DL_LIBS} Threads::Threads rt)
  gong_install(clock_shim node)
elseif(CMAKE_SYSTEM_NAME STREQUAL "Linux")
  foreach(part clock_shim supervisor)
    gong_leave_out(${part} "it needs glibc 2.28 or newer")
  endforeach()
endif()
