mk_room(gateway FLOOR 4 USES base rt api pki net client LINK mk_re2)

# The Gateway API's data is linked in as embedded.S says, packed: it is read once in the life of a cluster.
mk_embed_gzipped(gateway_api.json)
