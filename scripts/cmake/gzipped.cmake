# mk_embed_gzipped(<files...>): packs these files of the current folder's data/ for its embedded.S, which includes them as
# <file>.gz. The assembler sees no dependencies by itself.

function(mk_embed_gzipped)
  set(packed "")
  foreach(name ${ARGN})
    set(data ${CMAKE_CURRENT_SOURCE_DIR}/data/${name})
    set(out ${CMAKE_CURRENT_BINARY_DIR}/${name}.gz)
    add_custom_command(OUTPUT ${out} DEPENDS ${data} COMMAND gzip -9nc ${data} > ${out} VERBATIM)
    list(APPEND packed ${out})
  endforeach()
  set_source_files_properties(embedded.S PROPERTIES
    COMPILE_OPTIONS "-I${CMAKE_CURRENT_BINARY_DIR}" OBJECT_DEPENDS "${packed}")
endfunction()
