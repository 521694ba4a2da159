#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/record.h"

// What uses the disks of a node: the kubelet's answer at /disk, which `mk status --disk` shows.
namespace mk::kubelet {

enum class DiskPart : std::uint8_t {
  kImages,
  kPushedImages,
  kVolumes,
  kTrash,
  kLogs,
  kContainers,
  kStore,
  kSnapshots,
  kRest,  // of mk's data directory
};
constexpr std::array<std::string_view, 9> names_of(DiskPart /*part*/) {
  return {"images",     "pushed images", "volumes",   "trash",     "logs",
          "containers", "store",         "snapshots", "rest of mk"};
}

struct PartUse {
  DiskPart part = DiskPart::kRest;
  std::int64_t bytes = 0;  // as du counts them
  // At most this much, because unused images may share layers with others.
  std::int64_t freeable = 0;
  std::string command = {};  // that frees it; the reader chooses it, and never the node

  static void fields(auto&& field) {
    field("name", &PartUse::part);
    field("bytes", &PartUse::bytes, api::record::Form::kAlways);
    field("freeableBytes", &PartUse::freeable, api::record::Form::kAlways);
    field("command", &PartUse::command);
  }
};

// One file system, with the figures of df.
struct DiskUsage {
  std::string path = {};  // the first of mk's directories on it
  std::int64_t capacity = 0, used = 0, available = 0;
  std::int64_t inodes = 0, free_inodes = 0;  // 0 on a file system without a limit
  std::vector<PartUse> parts = {};

  static void fields(auto&& field) {
    field("path", &DiskUsage::path);
    field("capacityBytes", &DiskUsage::capacity, api::record::Form::kAlways);
    field("usedBytes", &DiskUsage::used, api::record::Form::kAlways);
    field("availableBytes", &DiskUsage::available, api::record::Form::kAlways);
    field("inodes", &DiskUsage::inodes);
    field("freeInodes", &DiskUsage::free_inodes, api::record::Form::kAlways);
    field("parts", &DiskUsage::parts);
  }
};

struct DiskReport {
  std::string node = {};
  std::vector<DiskUsage> disks = {};
  std::string error = {};  // why there are none

  static void fields(auto&& field) {
    field("node", &DiskReport::node);
    field("disks", &DiskReport::disks);
    field("error", &DiskReport::error);
  }
};

}  // namespace mk::kubelet
