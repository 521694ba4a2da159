#include "containers/device_filter.h"

#include <fcntl.h>
#include <linux/bpf.h>
#include <re2/re2.h>
#include <sys/syscall.h>

#include <array>
#include <cstddef>
#include <cstdint>

#include "mk/base/sys.h"
#include "mk/host/fs.h"

namespace mk::runtime {
namespace {

constexpr std::int32_t kDeviceTypeMask = 0xffff;  // the upper half of access_type is the kind of access

// The kernel requires that all unused bytes are zero.
bpf_attr empty_bpf_attributes() {
  bpf_attr out;
  std::memset(&out, 0, sizeof out);
  return out;
}

int call_bpf(bpf_cmd command, bpf_attr& attributes) {
  return static_cast<int>(::syscall(SYS_bpf, command, &attributes, sizeof attributes));
}

// The program returns 0 to deny and 1 to allow.
UniqueFd load_device_filter(std::int32_t type, std::int32_t major_number, std::int32_t minor_number) {
  const auto load = [](std::int16_t offset) {
    return bpf_insn{BPF_LDX | BPF_MEM | BPF_W, BPF_REG_2, BPF_REG_1, offset, 0};
  };
  const auto skip_unless = [](std::int32_t value, std::int16_t instructions) {
    return bpf_insn{BPF_JMP | BPF_JNE | BPF_K, BPF_REG_2, 0, instructions, value};
  };
  const auto set_result = [](std::int32_t value) {
    return bpf_insn{BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, 0, 0, value};
  };
  const std::array program{set_result(1),
                           load(offsetof(bpf_cgroup_dev_ctx, access_type)),
                           bpf_insn{BPF_ALU64 | BPF_AND | BPF_K, BPF_REG_2, 0, 0, kDeviceTypeMask},
                           skip_unless(type, 5),
                           load(offsetof(bpf_cgroup_dev_ctx, major)),
                           skip_unless(major_number, 3),
                           load(offsetof(bpf_cgroup_dev_ctx, minor)),
                           skip_unless(minor_number, 1),
                           set_result(0),
                           bpf_insn{BPF_JMP | BPF_EXIT, 0, 0, 0, 0}};
  bpf_attr attributes = empty_bpf_attributes();
  attributes.prog_type = BPF_PROG_TYPE_CGROUP_DEVICE;
  attributes.insns = reinterpret_cast<std::uintptr_t>(program.data());
  attributes.insn_cnt = program.size();
  attributes.license = reinterpret_cast<std::uintptr_t>("");
  return UniqueFd(call_bpf(BPF_PROG_LOAD, attributes));
}

}  // namespace

Result<void> attach_device_filter(const std::string& cgroup_folder, const std::string& number) {
  std::int32_t major_number = 0, minor_number = 0;
  if (!RE2::FullMatch(number, R"([bc] (\d+):(\d+))", &major_number, &minor_number))
    return Error(Reason::kInvalid, "\"" + number + "\" is not the number of a device");
  const UniqueFd cgroup(sys::open(cgroup_folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!cgroup) return sys_error("open", cgroup_folder);
  const UniqueFd program = load_device_filter(
      number.starts_with('c') ? BPF_DEVCG_DEV_CHAR : BPF_DEVCG_DEV_BLOCK, major_number, minor_number);
  if (!program) return sys_error("load a device filter for", cgroup_folder);
  bpf_attr attributes = empty_bpf_attributes();
  attributes.target_fd = static_cast<std::uint32_t>(cgroup.get());
  attributes.attach_bpf_fd = static_cast<std::uint32_t>(program.get());
  attributes.attach_type = BPF_CGROUP_DEVICE;
  attributes.attach_flags = BPF_F_ALLOW_MULTI;
  if (call_bpf(BPF_PROG_ATTACH, attributes) != 0)
    return sys_error("attach a device filter to", cgroup_folder);
  return ok();
}

}  // namespace mk::runtime
