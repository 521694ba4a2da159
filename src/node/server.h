#pragma once

#include <memory>

#include "mk/instance/options.h"
#include "mk/instance/process.h"

namespace mk::node {

std::unique_ptr<instance::Role> make_server_role(instance::Process& process, instance::Options options);

}  // namespace mk::node
