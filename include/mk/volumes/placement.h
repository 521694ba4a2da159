#pragma once

#include <string>
#include <vector>

#include "mk/api/object.h"

// The objects of volumes that get another node, or are created again. All pure.
namespace mk::volumes {

Result<void> check_can_mirror(const api::Object& node);
// The volume as it is on that node. A mirrored one gets an empty first copy there.
Result<api::Object> placed_on(const api::Object& volume, const api::Object& node);
// The placed volume with a directory of its own name, if its path overlaps that of another volume on its
// node, or if its restore would replace whatever is there.
api::Object without_overlap(const api::Object& volume, const std::vector<api::Object>& others);

// A claim like the saved one, bound to `volume`.
api::Object restored_claim(const api::Object& saved, const api::Key& key, const std::string& volume);
// A volume like the saved one, for that claim. placed_on() completes it.
api::Object restored_volume(const api::Object& saved, const api::Object& claim, std::string_view node);

// The node of a local volume, or those nodes of a mirrored one whose copy is neither empty nor missing.
std::vector<std::string> nodes_with_data(const api::Object& volume);
// The path of a hostPath or local volume.
std::string directory_of(const api::Object& volume);

}  // namespace mk::volumes
