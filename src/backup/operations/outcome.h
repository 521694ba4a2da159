#pragma once

#include <string>

#include "mk/volumes/operation.h"

// What an administrator is told about a VolumeOperation. All pure.
namespace mk::backup {

// Why the item of an operation that has not succeeded is not done.
std::string error_of(const volumes::Operation& operation, const volumes::Item& item);
// How an administrator ends an operation that waits.
std::string way_out(const volumes::Operation& operation);

}  // namespace mk::backup
