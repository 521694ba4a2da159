mk_room(gateway FLOOR 4 USES base rt api pki net client LINK mk_re2
  VIEWS_ONLY EXCEPT
  # The Gateway API
  gateway.cc gateway_api steps/cors.cc table/changes.cc
  # Traefik's custom resources and chart values
  ingress/certificates.cc ingress/ingress_routes.cc ingress/isolation.cc cluster/settings.cc table/text.cc
  ingress/traefik_fields.cc ingress/traefik_objects.cc ingress/translation.cc
  # ACME, and the routing table with its steps
  acme/acme_client.cc steps/step.cc steps/step_for_error_pages.cc steps/step_for_forward_auth.cc steps/step_for_snippets.cc
  steps/steps_for_credentials.cc steps/steps_for_headers.cc steps/steps_for_sources.cc steps/steps_for_urls.cc table/table_json.cc)

# The Gateway API's data is linked in as embedded.S says, packed: it is read once in the life of a cluster.
mk_embed_gzipped(gateway_api.json)
