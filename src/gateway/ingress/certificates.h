#pragma once

#include "ingress/translation.h"

namespace mk::gateway {

// Adds the certificates that no route names: those from ACME with its open challenge, those for the further
// names of a route's certificate, and the default one. It also settles which hosts ACME has to serve, so all
// routes must be there.
void add_shared_certificates(Translation& translation);

}  // namespace mk::gateway
