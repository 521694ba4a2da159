mk_room(gateway FLOOR 5 USES base rt api pki net client dns LINK mk_re2
  BY_PATH
  # The Gateway API
  gateway.cc gateway_api steps/cors.cc table/changes.cc
  # Traefik's custom resources and chart values
  ingress/certificates.cc ingress/ingress_routes.cc cluster/settings.cc table/text.cc
  ingress/traefik_fields.cc ingress/traefik_objects.cc ingress/traefik_steps.cc ingress/stream_routes.cc
  ingress/translation.cc cluster/chart_values.cc cluster/dns_challenge.cc ingress/acme_names.cc
  # ACME, and the routing table
  acme/acme_client.cc table/table_json.cc)

# The Gateway API's data is linked in as embedded.S says, packed.
mk_embed_gzipped(gateway_api.json)
