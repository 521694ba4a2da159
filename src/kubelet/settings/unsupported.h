#pragma once

#include <string_view>

// The names of Kubernetes' kubelet that flag_table.cc does not declare, to tell them from typing errors. The
// table is consulted first, so a new setting needs no change here.
namespace mk::kubelet {

bool is_unsupported_flag(std::string_view name);
bool is_unsupported_field(std::string_view name);

}  // namespace mk::kubelet
