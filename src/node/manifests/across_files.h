#pragma once

#include "manifests/manifest.h"

// The rules that relate the files of a set to each other. A violation becomes the error of a file.
namespace mk::node {

// Gives all manifests of one object the fields of all of them, unless two differ in a field.
void merge_duplicates(ManifestSet& set);
// mk applies every manifest below a kustomization, so the kustomization must list exactly those.
void check_kustomizations(ManifestSet& set);

}  // namespace mk::node
