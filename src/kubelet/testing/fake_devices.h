#pragma once

#include <fmt/core.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include <catch2/catch.hpp>

#include <cstdlib>
#include <map>
#include <string>

#include "mk/base/files.h"

namespace mk::kubelet {

// The /dev and /sys of a machine, in a temporary folder. A node is a link to a real device such as /dev/null,
// whose number it has, so that tests need no privileges.
class FakeDevices {
 public:
  using Attributes = std::map<std::string, std::string>;
  struct Usb {
    std::string vendor = "0403", product = "6001", serial = "A1", port = "1-1";
    std::string interface = "00";  // empty: the node is the raw USB device
    Attributes device = {}, node = {};
  };

  FakeDevices() {
    std::string name = "/tmp/mk-devices-XXXXXX";
    root_ = ::mkdtemp(name.data());
    REQUIRE(make_dirs(root_ + "/sys/dev/char").ok());
  }
  FakeDevices(const FakeDevices&) = delete;
  FakeDevices& operator=(const FakeDevices&) = delete;
  ~FakeDevices() { (void)remove_tree(root_); }

  const std::string& root() const { return root_; }

  void plug(const std::string& path, const std::string& real, const Usb& usb) {
    const std::string device = new_folder() + "/" + usb.port;
    Attributes attributes = usb.device;
    attributes.insert({{"idVendor", usb.vendor}, {"idProduct", usb.product}, {"serial", usb.serial}});
    write_attributes(device, attributes);
    if (usb.interface.empty()) return publish_node(path, real, device);
    write_attributes(device + "/interface", {{"bInterfaceNumber", usb.interface}});
    write_attributes(device + "/interface/node", usb.node);
    publish_node(path, real, device + "/interface/node");
  }

  void plug_built_in(const std::string& path, const std::string& real, const Attributes& attributes = {}) {
    const std::string folder = new_folder();
    write_attributes(folder, attributes);
    publish_node(path, real, folder);
  }

  void link(const std::string& path, const std::string& target) const {
    REQUIRE(make_dirs(root_ + path.substr(0, path.rfind('/'))).ok());
    REQUIRE(::symlink(target.c_str(), (root_ + path).c_str()) == 0);
  }

  // The folder in sysfs stays, so that the next one has another inode number.
  void unplug(const std::string& path) const {
    const std::string entry = entry_of(root_ + path);
    REQUIRE(::unlink((root_ + path).c_str()) == 0);
    REQUIRE(::unlink((root_ + entry).c_str()) == 0);
  }

 private:
  std::string new_folder() { return fmt::format("{}/sys/devices/{}", root_, ++folders_); }

  static std::string entry_of(const std::string& node) {
    struct stat info {};
    REQUIRE(::stat(node.c_str(), &info) == 0);
    return fmt::format("/sys/dev/char/{}:{}", ::major(info.st_rdev), ::minor(info.st_rdev));
  }

  static void write_attributes(const std::string& folder, const Attributes& attributes) {
    REQUIRE(make_dirs(folder).ok());
    for (const auto& [name, value] : attributes)
      REQUIRE(write_file(fmt::format("{}/{}", folder, name), value + "\n").ok());
  }

  void publish_node(const std::string& path, const std::string& real, const std::string& folder) const {
    link(entry_of(real), folder);
    link(path, real);
  }

  std::string root_;
  int folders_ = 0;
};

}  // namespace mk::kubelet
