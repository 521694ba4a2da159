#include "devices/device_rule.h"

#include <catch2/catch.hpp>

#include "devices/device_scan.h"
#include "mk/kubelet/devices.h"
#include "testing/fake_devices.h"

using namespace mk;
using namespace mk::kubelet;

namespace {

using Texts = std::vector<std::string>;

Texts matched(const FakeDevices& machine, const std::string& setting) {
  Texts out;
  for (const auto& [node, rule] : DeviceScan(machine.root()).match(parse_device_rules({setting}).value()))
    out.push_back(rule.name + " " + node.path + " " + node.id);
  return out;
}

}  // namespace

TEST_CASE("the setting device has defaults, and one value can hold several entries") {
  const auto rules =
      parse_device_rules({"name=zigbee, usb=10C4:EA60,serial=a b; name=gpio,path=/dev/gpiochip*,"
                          "shared=3,container-path=host;",
                          "", "name=meter,path=/dev/ttyS1,container-path=/dev/serial/meter"})
          .value();
  REQUIRE(rules.size() == 3);
  CHECK(rules[0].resource() == "devices.mk.io/zigbee");
  CHECK(rules[0].usb == "10c4:ea60");
  CHECK(rules[0].serial == "a_b");
  CHECK(rules[0].pattern == "/dev/tty*");
  CHECK(rules[0].container_path == "/dev/zigbee");
  CHECK(rules[0].shared == 1);
  CHECK(rules[1].shared == 3);
  CHECK(rules[1].container_path.empty());
  CHECK(rules[2].container_path == "/dev/serial/meter");
}

TEST_CASE("a mistake in the setting device is named") {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"/dev/ttyUSB0", "does not have the form key=value"},
      {"name=a,usb=0403:6001,serial=", "does not have the form key=value"},
      {"name=a,vendor=0403", "\"vendor\" is none of the keys"},
      {"name=a,name=b", "it has name twice"},
      {"path=/dev/a", "it needs a name"},
      {"name=A,path=/dev/a", "it needs a name"},
      {"name=a", "it needs path or usb"},
      {"name=a,path=ttyUSB0", "path must be absolute"},
      {"name=a,path=/dev/snd/", "path must be absolute"},
      {"name=a,path=/dev/a,serial=1", "need usb"},
      {"name=a,usb=403:6001", "usb must be a vendor and a product"},
      {"name=a,usb=0403:6001,port=2", "port must be a bus"},
      {"name=a,usb=0403:6001,interface=x", "interface must be a number"},
      {"name=a,path=/dev/a,shared=0", "shared must be a number from 1 to 1000"},
      {"name=a,path=/dev/a,container-path=/etc/a", "must be a path below /dev"},
      {"name=a,path=/dev/a,container-path=/dev/../a", "must be a path below /dev"},
      {"name=a,path=/dev/a,container-path=/dev/shm/a", "belongs to every container"},
      {"name=console,path=/dev/a", "/dev/console belongs to every container"}};
  for (const auto& [setting, cause] : cases) {
    const auto checked = check_device_settings({setting});
    REQUIRE_FALSE(checked.ok());
    CHECK_THAT(checked.error().message(),
               Catch::StartsWith("--device \"" + setting + "\": ") && Catch::Contains(cause));
  }
}

TEST_CASE("device rules select nodes by path and by their USB device") {
  FakeDevices machine;
  machine.plug("/dev/ttyUSB0", "/dev/null", {});
  machine.plug("/dev/ttyUSB1", "/dev/zero", {.interface = "0a"});
  machine.plug("/dev/ttyUSB2", "/dev/full", {.serial = "b@2#\n\x1b", .port = "1-2"});
  machine.plug_built_in("/dev/ttyS0", "/dev/random");
  machine.link("/dev/serial/by-id/first", "../../ttyUSB0");
  machine.link("/dev/serial/by-id/dangling", "../../ttyUSB9");
  REQUIRE(write_file(machine.root() + "/dev/ttyFile", "").ok());

  CHECK(matched(machine, "name=a,usb=0403:6001,serial=A1,interface=10") ==
        Texts{"a /dev/ttyUSB1 usb-0403:6001-A1-if10@1-1"});
  CHECK(matched(machine, "name=a,usb=0403:6001,port=1-2") ==
        Texts{"a /dev/ttyUSB2 usb-0403:6001-b_2___-if0@1-2"});
  CHECK(matched(machine, "name=a,usb=0403:6002; name=b,usb=0403:6001,path=/dev/video*").empty());
  CHECK(matched(machine, "name=a,path=/dev/serial/*/*; name=b,path=/dev/tty[SF]*; name=c,path=/dev/tty*0") ==
        Texts{"a /dev/serial/by-id/first usb-0403:6001-A1-if0@1-1", "b /dev/ttyS0 /dev/ttyS0"});
}

TEST_CASE("nodes of one USB interface have different IDs") {
  FakeDevices machine;
  machine.plug("/dev/snd/controlC1", "/dev/null", {});
  machine.plug("/dev/snd/pcmC1D0c", "/dev/zero", {});
  CHECK(matched(machine, "name=a,path=/dev/snd/*") ==
        Texts{"a /dev/snd/controlC1 usb-0403:6001-A1-if0@1-1",
              "a /dev/snd/pcmC1D0c usb-0403:6001-A1-if0-2@1-1"});
}

TEST_CASE("each suggested setting selects exactly its device") {
  FakeDevices machine;
  const FakeDevices::Attributes named = {{"manufacturer", "QinHeng, Inc."}, {"product", "USB  Serial"}};
  Texts expected;
  SECTION("twins and built-in ports") {
    machine.plug("/dev/ttyUSB0", "/dev/null", {.serial = "", .device = named});
    machine.plug("/dev/ttyUSB1", "/dev/zero", {.serial = "", .port = "1-2", .device = named});
    machine.plug_built_in("/dev/ttyS0", "/dev/full", {{"type", "4"}});
    machine.plug_built_in("/dev/ttyS1", "/dev/random", {{"type", "0"}});
    machine.plug_built_in("/dev/tty1", "/dev/urandom");
    expected = {"name=ttys0,path=/dev/ttyS0,container-path=host",
                "name=qinheng-inc-usb-serial,usb=0403:6001,port=1-1",
                "name=qinheng-inc-usb-serial-2,usb=0403:6001,port=1-2"};
  }
  SECTION("a camera, a hub and a device without a driver") {
    machine.plug("/dev/video0", "/dev/null", {.node = {{"index", "0"}}});
    machine.plug("/dev/video1", "/dev/zero", {.node = {{"index", "1"}}});
    machine.plug("/dev/bus/usb/001/001", "/dev/full",
                 {.port = "usb1", .interface = "", .device = {{"bDeviceClass", "09"}}});
    machine.plug("/dev/bus/usb/001/002", "/dev/random", {.interface = ""});
    machine.plug("/dev/bus/usb/001/003", "/dev/urandom", {.vendor = "0bda", .port = "1-3", .interface = ""});
    expected = {"name=usb-0403-6001,usb=0403:6001,serial=A1,index=0,path=/dev/video*",
                "name=usb-0403-6001-2,usb=0403:6001,serial=A1,index=1,path=/dev/video*",
                "name=usb-0bda-6001,usb=0bda:6001,serial=A1,path=/dev/bus/usb/*/*,container-path=host"};
  }
  Texts settings;
  for (const DeviceReport& device : list_devices(machine.root() + "/data", machine.root())) {
    settings.push_back(device.setting);
    const Texts found = matched(machine, device.setting);
    REQUIRE(found.size() == 1);
    CHECK(found[0].ends_with(" " + device.path + " " + device.id));
  }
  CHECK(settings == expected);
}
