mk_room(gateway FLOOR 4 USES base rt api pki net client LINK mk_re2
  VIEWS_ONLY EXCEPT
  # The Gateway API
  changes.cc conditions.cc cors.cc definitions.cc gateway.cc gateways.cc listeners.cc parents.cc policies.cc routes.cc rules.cc
  # Traefik's custom resources and chart values
  certificates.cc ingress_routes.cc isolation.cc settings.cc text.cc traefik_fields.cc traefik_objects.cc translation.cc
  # ACME, and the routing table with its steps
  acme_client.cc step.cc step_for_error_pages.cc step_for_forward_auth.cc step_for_snippets.cc steps_for_credentials.cc steps_for_headers.cc steps_for_sources.cc
  steps_for_urls.cc table_json.cc)

# The Gateway API's data is linked in as embedded.S says, packed: it is read once in the life of a cluster.
mk_embed_gzipped(gateway_api.json)
