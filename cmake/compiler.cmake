# Chooses the compiler before project() does, unless CC, a preset or a toolchain file names one.
# A distribution's own cc is often older than the GCC that was installed beside it.
if(NOT CMAKE_C_COMPILER AND NOT CMAKE_TOOLCHAIN_FILE AND NOT DEFINED ENV{CC})
  find_program(CMAKE_C_COMPILER NAMES gcc-16 gcc REQUIRED)
endif()

function(ananta_check_compiler)
  set(oldest_GNU 16)
  set(oldest_Clang 22)
  if(NOT CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL "${oldest_${CMAKE_C_COMPILER_ID}}")
    message(FATAL_ERROR "Ananta needs GCC ${oldest_GNU} or Clang ${oldest_Clang}, and ${CMAKE_C_COMPILER} is version ${CMAKE_C_COMPILER_VERSION}. "
                        "Run deploy/install-deps as root, and remove ${CMAKE_BINARY_DIR}, which remembers the compiler")
  endif()
endfunction()
