mk_room(console FLOOR 4 USES base rt api pki net client doctor history SMALL)

# The built pages are linked in as embedded.S says, packed: they are sent that way.
mk_embed_gzipped(index.html console.css console.js)
