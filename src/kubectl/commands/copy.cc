#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ostream>
#include <sstream>
#include <streambuf>
#include <thread>

#include "cluster/pods.h"
#include "commands/commands.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "stream/remote_command.h"
#include "stream/tar.h"

namespace mk::kubectl {

using api::Json;

namespace {

// "file", "pod:/file" or "namespace/pod:/file".
struct CopyPlace {
  std::string ns, pod, path;
  bool remote() const { return !pod.empty(); }
};

Result<CopyPlace> copy_place(const std::string& word) {
  CopyPlace out;
  const auto colon = word.find(':');
  if (colon == 0) return usage_error("filespec must match the canonical format: [[namespace/]pod:]file/path");
  out.path = colon == std::string::npos ? word : word.substr(colon + 1);
  if (colon == std::string::npos) return out;
  const auto slash = word.find('/');
  if (slash > colon) {
    out.pod = word.substr(0, colon);
  } else {
    out.ns = word.substr(0, slash);
    out.pod = word.substr(slash + 1, colon - slash - 1);
  }
  if (out.pod.empty() || out.pod.find('/') != std::string::npos)
    return usage_error("filespec must match the canonical format: [[namespace/]pod:]file/path");
  if (out.path.empty()) return usage_error("filepath can not be empty");
  return out;
}

std::string without_slashes_behind(std::string path) {
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  return path;
}
std::string last_part(const std::string& path) {
  return path.substr(path.rfind('/') + 1);
}
std::string folder_of(const std::string& path) {
  const auto slash = path.rfind('/');
  return slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash);
}

bool is_local_folder(const std::string& path) {
  struct stat info {};
  return sys::stat(path, &info) == 0 && S_ISDIR(info.st_mode);
}

// What is written to the stream comes out of a descriptor, and is dropped when nobody reads there any more.
class PipeWriter : public std::streambuf {
 public:
  explicit PipeWriter(int to) : to_(to) {}

 protected:
  std::streamsize xsputn(const char* data, std::streamsize size) override {
    for (std::streamsize done = 0; done < size;) {
      const ssize_t put = ::write(to_, data + done, static_cast<std::size_t>(size - done));
      if (put < 0 && errno != EINTR) break;
      done += std::max<ssize_t>(put, 0);
    }
    return size;
  }
  int_type overflow(int_type character) override {
    const char c = traits_type::to_char_type(character);
    if (!traits_type::eq_int_type(character, traits_type::eof())) xsputn(&c, 1);
    return traits_type::not_eof(character);
  }

 private:
  const int to_;
};

// tar in the container reads or writes the files, and a thread here packs or unpacks them meanwhile.
class Copy {
 public:
  Copy(Invocation& call, Session& session, CopyPlace pod, std::string container, bool keeps_modes)
      : call_(call),
        session_(session),
        pod_(std::move(pod)),
        container_(std::move(container)),
        keeps_modes_(keeps_modes) {}

  Result<int> from_pod(const std::string& local) {
    const std::string source = without_slashes_behind(pod_.path);
    std::string member = source;
    while (member.starts_with("/") || member.starts_with("./")) member.erase(0, member[0] == '/' ? 1 : 2);
    const std::string target =
        is_local_folder(local) ? without_slashes_behind(local) + "/" + last_part(source) : local;
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return usage_error("cannot make a pipe");
    Result<std::string> left_out = std::string();
    std::jthread unpacks([&, from = ends[0]] {
      left_out = read_tar(from, member == "." ? "" : member, target);
      ::close(from);
    });
    PipeWriter writer(ends[1]);
    std::ostream out(&writer);
    auto code = run({"tar", "cf", "-", source}, {}, out);
    ::close(ends[1]);
    unpacks.join();
    if (!code.ok() || *code != 0) return code;
    MK_TRY(left_out);
    if (!left_out->empty())
      call_.io.err << "warning: skipping links and files outside the destination:\n" << *left_out;
    return 0;
  }

  Result<int> to_pod(const std::string& local) {
    if (sys::access(local, R_OK) != 0) return usage_error("{} doesn't exist in local filesystem", local);
    std::string target = without_slashes_behind(pod_.path);
    std::ostringstream ignored;
    MK_ASSIGN(const int no_folder, run({"test", "-d", target}, {}, ignored));
    if (no_folder == 0) target += (target == "/" ? "" : "/") + last_part(without_slashes_behind(local));
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return usage_error("cannot make a pipe");
    Result<void> packed = ok();
    std::jthread packs([&, to = ends[1]] {
      packed = write_tar(without_slashes_behind(local), last_part(target), to);
      ::close(to);
    });
    RemoteOptions options;
    options.input = true;
    options.input_from = ends[0];
    std::vector<std::string> command{"tar", "-xmf", "-"};
    if (!keeps_modes_) command = {"tar", "--no-same-permissions", "--no-same-owner", "-xmf", "-"};
    command.insert(command.end(), {"-C", folder_of(target)});
    auto code = run(command, options, call_.io.out);
    ::close(ends[0]);
    packs.join();
    if (code.ok() && *code == 0) MK_TRY(packed);
    return code;
  }

 private:
  Result<int> run(const std::vector<std::string>& command, RemoteOptions options, std::ostream& out) {
    std::string path = "/api/v1/namespaces/" + url_encode(pod_.ns) + "/pods/" + url_encode(pod_.pod) +
                       "/exec?container=" + url_encode(container_) + "&stdout=true&stderr=true";
    for (const auto& word : command) path += "&command=" + url_encode(word);
    if (options.input) path += "&stdin=true";
    Io io{call_.io.in, out, call_.io.err};
    MK_ASSIGN(const int code, run_remote(session_, path, options, io));
    if (code != 0 && command[0] == "tar")
      call_.io.err << fmt::format("command terminated with exit code {}\n", code);
    return code;
  }

  Invocation& call_;
  Session& session_;
  CopyPlace pod_;
  std::string container_;
  bool keeps_modes_;
};

}  // namespace

Result<int> run_copy(Invocation& call) {
  std::string container;
  bool no_preserve = false;
  call.flags.text("container", 'c', container)
      .boolean("no-preserve", 0, no_preserve)
      .ignored("retries", 0, true);
  MK_TRY(call.parse());
  if (call.words.size() != 2) return usage_error("source and destination are required");
  MK_ASSIGN(CopyPlace from, copy_place(call.words[0]));
  MK_ASSIGN(CopyPlace to, copy_place(call.words[1]));
  if (from.remote() == to.remote())
    return usage_error("one of src or dest must be a local file specification");
  CopyPlace& place = from.remote() ? from : to;
  MK_ASSIGN(Session * session, call.connect());
  if (place.ns.empty()) place.ns = session->ns();
  MK_ASSIGN(const Json pod,
            session->get("/api/v1/namespaces/" + url_encode(place.ns) + "/pods/" + url_encode(place.pod)));
  MK_ASSIGN(container, choose_container(pod, container, call.io, true));
  Copy copy(call, *session, place, container, !no_preserve);
  return from.remote() ? copy.from_pod(to.path) : copy.to_pod(from.path);
}

}  // namespace mk::kubectl
