# The developers' build: compile_commands.json, GoogleTest, sanitizers, coverage. Users build with binding.gyp.
#
#   npx cmake-js build -O build-dev                 the addon in build-dev/Release, compile_commands.json in build-dev/
#   node scripts/native-tests.mjs [--sanitize=…]    the tests of the core, in build-dev/<variant>/
#   npm run lint -- --only=units                    the target varve_check_units, in build-dev/units/
#
# Every variant has the assertions of core/util/assertion.h and of the C++ library turned on.
#
# Options:
#   VARVE_SANITIZE   "address,undefined" or "thread"
#   VARVE_COVERAGE   counts executed lines for gcov
#   VARVE_ADDON      builds varve.node too (always on under cmake-js)
#   VARVE_TESTS      builds varve_tests when GoogleTest and test/native/*_test.cc are there
#   VARVE_FOR_CI     compiles faster: UBSan stops without a message and leaves out the tests' own code, and ThreadSanitizer
#                    gets only a few files of tests
#   VARVE_UNITS      compiles many sources as one unit, as binding.gyp does, which is several times faster
#   VARVE_CHECK      adds the target varve_check_units; no other target can be built then
#   VARVE_WERROR     warnings are errors
cmake_minimum_required(VERSION 3.19)
project(varve LANGUAGES CXX)

set(VARVE_SANITIZE "" CACHE STRING "Sanitizers: address,undefined or thread")
option(VARVE_COVERAGE "Count executed lines for gcov" OFF)
option(VARVE_ADDON "Build the addon" OFF)
option(VARVE_TESTS "Build the tests of the core" ON)
option(VARVE_FOR_CI "Compile faster" OFF)
option(VARVE_UNITS "Compile many sources as one unit" OFF)
option(VARVE_CHECK "Only check that the sources compile" OFF)
option(VARVE_WERROR "Treat warnings as errors" OFF)
if(DEFINED CMAKE_JS_VERSION OR VARVE_CHECK)
  set(VARVE_ADDON ON)
  set(VARVE_TESTS OFF)
endif()

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
find_package(Threads REQUIRED)
find_program(NODE_COMMAND NAMES node nodejs REQUIRED)

# native/sources.cjs is the one list of sources of both builds.
function(varve_sources result)
  execute_process(COMMAND ${NODE_COMMAND} native/sources.cjs ${ARGN} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
                  OUTPUT_VARIABLE listed OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  string(REPLACE "\n" ";" listed "${listed}")
  set(${result} ${listed} PARENT_SCOPE)
endfunction()

function(varve_node_print expression result)
  execute_process(COMMAND ${NODE_COMMAND} -p ${expression} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
                  OUTPUT_VARIABLE printed OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  set(${result} ${printed} PARENT_SCOPE)
endfunction()

add_library(varve_flags INTERFACE)
target_include_directories(varve_flags INTERFACE native)
target_link_libraries(varve_flags INTERFACE Threads::Threads)
target_compile_definitions(varve_flags INTERFACE VARVE_ASSERTIONS _GLIBCXX_ASSERTIONS)
if(MSVC)
  target_compile_options(varve_flags INTERFACE /W3 /utf-8)
  target_compile_definitions(varve_flags INTERFACE NOMINMAX WIN32_LEAN_AND_MEAN)
else()
  target_compile_options(varve_flags INTERFACE -Wall -Wextra)
  target_compile_definitions(varve_flags INTERFACE _GNU_SOURCE _FILE_OFFSET_BITS=64)
  if(VARVE_WERROR)
    target_compile_options(varve_flags INTERFACE -Werror)
  endif()
  if(VARVE_SANITIZE)
    target_compile_options(varve_flags INTERFACE -fsanitize=${VARVE_SANITIZE} -fno-sanitize-recover=all
                           -fno-omit-frame-pointer -Og -g1)
    target_link_options(varve_flags INTERFACE -fsanitize=${VARVE_SANITIZE})
  endif()
  if(VARVE_FOR_CI AND VARVE_SANITIZE MATCHES "undefined")
    # The check of virtual tables cannot trap.
    target_compile_options(varve_flags INTERFACE -fsanitize-undefined-trap-on-error -fno-sanitize=vptr)
  endif()
  if(VARVE_COVERAGE)
    target_compile_options(varve_flags INTERFACE --coverage -fprofile-update=atomic -O0 -g1)
    target_link_options(varve_flags INTERFACE --coverage)
  endif()
endif()

# Only the core has to be fast. With a sanitizer, optimizing the tests and the binding takes longer than running them.
# This is a target, because its options must come after those of varve_flags.
add_library(varve_unoptimized INTERFACE)
target_compile_options(varve_unoptimized INTERFACE -O0)

if(VARVE_UNITS)
  set(core_units --units=${CMAKE_BINARY_DIR}/units/core)
  set(binding_units --units=${CMAKE_BINARY_DIR}/units/binding --one)
endif()

# The core is built without exceptions, as the addon is. It keeps type information here: the undefined-behaviour
# sanitizer and test doubles that derive from the core's interfaces need it.
varve_sources(core_sources ${core_units} core net testing)
add_library(varve_core STATIC ${core_sources})
target_link_libraries(varve_core PUBLIC varve_flags)
if(NOT MSVC)
  target_compile_options(varve_core PRIVATE -fno-exceptions)
endif()
if(VARVE_SANITIZE)
  # Zstandard otherwise inlines many copies of its loops, each of which takes long to instrument.
  target_compile_definitions(varve_core PRIVATE ZSTD_NO_INLINE)
endif()

if(VARVE_TESTS)
  find_package(GTest QUIET)
  file(GLOB test_sources RELATIVE ${CMAKE_SOURCE_DIR} CONFIGURE_DEPENDS test/native/*_test.cc)
  if(VARVE_SANITIZE STREQUAL "thread")
    # These start no thread. Other such tests stay, because ThreadSanitizer also checks the order of their locks.
    foreach(name block coding compression crc32c encryption filter hash history range_tombstones status table_damage
                 wal_crash wal_damage wal_format)
      list(FILTER test_sources EXCLUDE REGEX "/${name}_test")
    endforeach()
    if(VARVE_FOR_CI)
      list(FILTER test_sources INCLUDE REGEX "/(cache|executor|lookup_queue|memtable|port|reactor|wal_threads)_test")
    endif()
  endif()
  if(GTest_FOUND AND test_sources)
    add_executable(varve_tests ${test_sources})
    target_include_directories(varve_tests PRIVATE test/native)
    # Not __FILE__, which is relative to the build directory under some compiler caches.
    target_compile_definitions(varve_tests PRIVATE "VARVE_FIXTURES=\"${CMAKE_CURRENT_SOURCE_DIR}/test/fixtures\"")
    # Each test file has a namespace of its own, so any of them can share a unit. Every unit compiles
    # GoogleTest's templates again, so there are only two.
    list(LENGTH test_sources count)
    math(EXPR half "(${count} + 1) / 2")
    set_target_properties(varve_tests PROPERTIES UNITY_BUILD ${VARVE_UNITS} UNITY_BUILD_BATCH_SIZE ${half})
    target_link_libraries(varve_tests PRIVATE varve_flags varve_core GTest::gtest GTest::gtest_main)
    if(VARVE_SANITIZE)
      target_link_libraries(varve_tests PRIVATE varve_unoptimized)
      if(VARVE_FOR_CI)
        add_library(varve_without_ubsan INTERFACE)
        target_compile_options(varve_without_ubsan INTERFACE -fno-sanitize=undefined)
        target_link_libraries(varve_tests PRIVATE varve_without_ubsan)
      endif()
    elseif(NOT MSVC)
      target_compile_options(varve_tests PRIVATE -Og)
    endif()
  else()
    message(STATUS "varve_tests is left out: GoogleTest or test/native/*_test.cc is not there")
  endif()
endif()

if(VARVE_ADDON)
  add_library(varve_addon_flags INTERFACE)
  if(NOT CMAKE_JS_INC)
    varve_node_print("require('node-api-headers').include_dir" CMAKE_JS_INC)
  endif()
  varve_node_print("path.resolve(require('node-addon-api').include_dir)" node_addon_api)
  # The package node-api-headers does not have the headers of libuv.
  set(node_headers ${CMAKE_BINARY_DIR}/headers)
  execute_process(COMMAND ${NODE_COMMAND} native/headers.cjs ${node_headers} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
                  OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)
  target_include_directories(varve_addon_flags SYSTEM INTERFACE ${CMAKE_JS_INC} ${node_addon_api} ${node_headers})
  target_compile_definitions(varve_addon_flags INTERFACE NAPI_VERSION=9 NAPI_DISABLE_CPP_EXCEPTIONS
                             NODE_ADDON_API_DISABLE_DEPRECATED NODE_GYP_MODULE_NAME=varve BUILDING_NODE_EXTENSION)
  if(NOT MSVC)
    target_compile_options(varve_addon_flags INTERFACE -fno-exceptions)
  endif()

  varve_sources(each_source)
  set(above_core ${each_source})
  list(FILTER above_core EXCLUDE REGEX "^native/(core|net|testing)/")
  list(TRANSFORM above_core REPLACE "^native/" "")
  varve_sources(binding_sources ${binding_units} ${above_core})
  add_library(varve SHARED ${binding_sources} ${CMAKE_JS_SRC})
  target_link_libraries(varve PRIVATE varve_flags varve_core varve_addon_flags ${CMAKE_JS_LIB})
  if(VARVE_SANITIZE)
    target_link_libraries(varve PRIVATE varve_unoptimized)
  endif()
  set_target_properties(varve PROPERTIES PREFIX "" SUFFIX ".node")
  if(APPLE)
    target_link_options(varve PRIVATE -undefined dynamic_lookup)
  endif()
endif()

# Each source must compile alone, or it would lack an include in another unit. All sources must compile as one unit,
# or two of them would define the same name in some unit.
if(VARVE_CHECK)
  varve_sources(one_unit --units=${CMAKE_BINARY_DIR}/units/all --one)
  set_source_files_properties(${one_unit} ${each_source} PROPERTIES COMPILE_OPTIONS -fsyntax-only)
  # That option writes no object file, without which make would check unchanged sources again.
  list(APPEND CMAKE_CXX_COMPILE_OBJECT "<CMAKE_COMMAND> -E touch <OBJECT>")
  add_library(varve_check_units OBJECT)
  target_link_libraries(varve_check_units PRIVATE varve_flags varve_addon_flags)

  # A source gets only precompiled headers that it includes before any code, so they cannot hide a missing include.
  set(remaining ${each_source})
  foreach(group functional-memory-mutex-string-vector memory-mutex-string-vector memory-string-vector memory-string)
    string(REPLACE "-" ";" headers ${group})
    execute_process(COMMAND ${NODE_COMMAND} scripts/support/leading-includes.mjs "${headers}" ${remaining}
                    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE members COMMAND_ERROR_IS_FATAL ANY)
    if(members)
      list(REMOVE_ITEM remaining ${members})
      list(TRANSFORM headers REPLACE ".+" "<\\0>")
      add_library(${group} OBJECT ${members})
      target_link_libraries(${group} PRIVATE varve_flags varve_addon_flags)
      target_precompile_headers(${group} PRIVATE ${headers})
      add_dependencies(varve_check_units ${group})
    endif()
  endforeach()
  target_sources(varve_check_units PRIVATE ${one_unit} ${remaining})
endif()
