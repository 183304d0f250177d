# Builds the native parts so that one can fail without the others. gong.native_parts reads the reasons.
#
# scikit-build-core gives up when its build step fails, so that step builds nothing (see pyproject.toml). The install step
# calls these functions instead. A plain `cmake --build` still fails at the first error.

# Builds as much as possible, in parallel.
function(gong_build_all directory generator)
  if(generator MATCHES "Ninja")
    execute_process(COMMAND "${CMAKE_COMMAND}" --build "${directory}" -- -k 0)
  endif()
endfunction()

# Installs the reason why a part is missing.
function(gong_note_failure part reason)
  message(WARNING "gong is installed without its native part ${part}.")
  file(WRITE "$ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/gong/node/${part}.failed" "${reason}")
endfunction()

# Builds what is left of one part. If that fails, the file of an earlier build must not be installed.
function(gong_finish_part directory part file)
  execute_process(COMMAND "${CMAKE_COMMAND}" --build "${directory}" --target ${part} --config "${CMAKE_INSTALL_CONFIG_NAME}"
    RESULT_VARIABLE status OUTPUT_VARIABLE log ERROR_VARIABLE log)
  if(NOT status EQUAL 0)
    file(REMOVE "${file}")
    gong_note_failure(${part} "${log}")
  endif()
endfunction()
