#include "image_push.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdlib>
#include <set>
#include <thread>

#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/terminal_text.h"
#include "mk/base/unique_fd.h"
#include "mk/client/connection.h"
#include "mk/rt/loop.h"
#include "mk/runtime/push_archive.h"
#include "progress.h"

namespace mk::cmd {
namespace {

using runtime::ImageToPush;

constexpr const char* kPushedNames = "/apis/images.mk.io/v1/pushedimages";
constexpr std::int64_t kPieceBytes = 1 << 20;
constexpr auto kReservationRenewal = std::chrono::minutes(1), kOutagePatience = std::chrono::minutes(2);
constexpr auto kLineInterval = std::chrono::seconds(10);

rt::Task<> request_into(net::HttpClient& http, net::Request request, Result<std::string>& out) {
  out = co_await client::body_of(http, std::move(request));
}

bool may_succeed_later(const Error& error) {
  return error.is(Reason::kServiceUnavailable) || error.is(Reason::kTimeout) || error.is(Reason::kConflict) ||
         error.is(Reason::kTooManyRequests) || error.is(Reason::kGone);
}

Result<std::string> read_piece(const ImageToPush::Part& part, std::int64_t offset) {
  const auto size = static_cast<std::size_t>(std::min(kPieceBytes, part.blob.size - offset));
  if (part.path.empty()) return part.text.substr(static_cast<std::size_t>(offset), size);
  std::string out(size, '\0');
  const UniqueFd file(sys::open(part.path, O_RDONLY | O_CLOEXEC));
  if (!file || ::pread(file.get(), out.data(), size, offset) != std::ssize(out))
    return Error(Reason::kInvalid, "cannot read the blob " + part.blob.digest + " of the archive");
  return out;
}

// One connection to a server, and what the user is told about the transfers on it.
class Pusher {
 public:
  Result<void> connect(const KubeconfigChoice& kubeconfig);
  // Repeats all steps after a failure that may pass, for as long as the server keeps accepting more.
  Result<PushResult> push(const ImageToPush& image, const std::string& name);
  Result<runtime::PushedImage> give_name(const std::vector<std::string>& manifests, const std::string& name,
                                         bool is_revert);
  void warn(const std::string& text);

 private:
  Result<api::Json> ask(const char* method, const std::string& path, std::string body,
                        const char* type = "application/json");
  Result<std::vector<std::int64_t>> reserve(const ImageToPush& image);
  Result<void> upload(const ImageToPush& image);
  void show(const std::string& text);

  rt::Loop loop_;
  const std::unique_ptr<rt::Clock> clock_ = rt::make_real_clock();
  std::unique_ptr<net::HttpClient> http_;
  std::optional<Progress> progress_;
  std::set<std::string> warnings_;
  std::int64_t sent_ = 0, furthest_ = 0;  // the most that the server has had of the present image
  rt::MonoTime advanced_at_, shown_at_ = clock_->mono();
};

Result<void> Pusher::connect(const KubeconfigChoice& kubeconfig) {
  const auto allowed =
      ask_server(kubeconfig, Question{"POST", std::string(runtime::kPushPath) + "/uploads", "{}"});
  MK_ASSIGN(const pki::Kubeconfig config, read_kubeconfig(kubeconfig));
  if (!allowed.ok() && allowed.error().is(Reason::kNotFound))
    return Error(Reason::kNotFound,
                 config.server + " is no server of mk, or of a release without `mk images push`");
  MK_TRY(allowed);
  MK_ASSIGN(net::ClientOptions options, client::connection_of(*clock_, config));
  MK_ASSIGN(http_, net::make_http_client(loop_, *clock_, std::move(options), own_data()));
  return ok();
}

Result<api::Json> Pusher::ask(const char* method, const std::string& path, std::string body,
                              const char* type) {
  net::Request request(method, runtime::kPushPath + path);
  request.headers.set("Content-Type", type);
  request.body = std::move(body);
  Result<std::string> text = std::string();
  rt::run_until_done(loop_, request_into(*http_, std::move(request), text));
  MK_TRY(text);
  MK_ASSIGN(api::Json answer, api::parse_json(*text, own_data()));
  for (const std::string& each : api::strings(answer, "warnings")) warn(each);
  return answer;
}

// Without a terminal, the progress is printed as lines, and less often.
void Pusher::show(const std::string& text) {
  if (!progress_) progress_.emplace(text);
  progress_->set(text);
  if (progress_->is_shown() || clock_->mono() < shown_at_ + kLineInterval) return;
  shown_at_ = clock_->mono();
  fmt::print(stderr, "{}\n", text);
}

void Pusher::warn(const std::string& text) {
  if (!warnings_.insert(text).second) return;
  progress_.reset();
  fmt::print(stderr, "mk images: warning: {}\n", terminal_text(text));
}

Result<std::vector<std::int64_t>> Pusher::reserve(const ImageToPush& image) {
  api::JsonArray blobs;
  for (const auto& part : image.parts) blobs.push_back(api::record::encode(part.blob));
  const api::JsonObject request{{"blobs", blobs}, {"platforms", api::texts(image.platforms)}};
  MK_ASSIGN(const api::Json answer, ask("POST", "/uploads", api::to_json(request)));
  MK_ASSIGN(auto offsets, api::record::decode<std::vector<std::int64_t>>(api::list(answer, "offsets")));
  if (offsets.size() != blobs.size() || std::ranges::min(offsets) < 0)
    return Error(Reason::kInvalid, "the server has sent a malformed answer");
  return offsets;
}

Result<void> Pusher::upload(const ImageToPush& image) {
  MK_ASSIGN(std::vector<std::int64_t> offsets, reserve(image));
  rt::MonoTime reserved_at = clock_->mono();
  std::int64_t total = 0, done = 0;
  for (std::size_t i = 0; i < offsets.size(); ++i) {
    total += image.parts[i].blob.size;
    done += offsets[i];
  }
  for (std::size_t i = 0; i < offsets.size(); ++i)
    for (const runtime::PushedBlob& blob = image.parts[i].blob; offsets[i] < blob.size;) {
      show(fmt::format("the server has {:.1f} of {:.1f} MB", static_cast<double>(done) / 1e6,
                       static_cast<double>(total) / 1e6));
      MK_ASSIGN(std::string piece, read_piece(image.parts[i], offsets[i]));
      const std::int64_t size = std::ssize(piece);
      MK_TRY(ask("PUT", fmt::format("/uploads/{}/{}/{}", blob.digest, blob.size, offsets[i]),
                 std::move(piece), "application/octet-stream"));
      for (std::int64_t* count : {&offsets[i], &done, &sent_}) *count += size;
      if (done > furthest_) advanced_at_ = clock_->mono();
      furthest_ = std::max(furthest_, done);
      if (clock_->mono() < reserved_at + kReservationRenewal) continue;
      MK_TRY(reserve(image));
      reserved_at = clock_->mono();
    }
  return ok();
}

Result<runtime::PushedImage> Pusher::give_name(const std::vector<std::string>& manifests,
                                               const std::string& name, bool is_revert) {
  const std::string request =
      api::to_json(api::JsonObject{{"manifests", api::texts(manifests)}, {"revert", is_revert}});
  for (;; advanced_at_ = clock_->mono()) {
    MK_ASSIGN(const api::Json answer, ask("PUT", "/names/" + name, request));
    if (!api::flag(answer, "copying")) {
      MK_ASSIGN(auto out, api::record::decode<runtime::PushedImage>(api::object(answer, "image")));
      MK_TRY(runtime::check_manifest_digests(out.manifests));
      return out;
    }
    show("the other servers are copying the image");
  }
}

Result<PushResult> Pusher::push(const ImageToPush& image, const std::string& name) {
  sent_ = furthest_ = 0;
  advanced_at_ = clock_->mono();
  for (;; std::this_thread::sleep_for(std::chrono::seconds(1))) {
    const auto uploaded = upload(image);
    auto pushed = uploaded.ok() ? give_name(image.manifests, name, false) : uploaded.error();
    progress_.reset();
    if (pushed.ok()) return PushResult{std::move(*pushed), sent_};
    if (!may_succeed_later(pushed.error())) return std::move(pushed).error().wrap(name);
    if (clock_->mono() > advanced_at_ + kOutagePatience)
      return std::move(pushed).error().wrap(name + " is not pushed; the same command continues the transfer");
    warn("the push is interrupted, and will continue: " + pushed.error().message());
  }
}

// /tmp is often in memory.
std::string scratch_directory() {
  const char* chosen = std::getenv("TMPDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/var/tmp";
}

Result<void> remove_earlier_version(const KubeconfigChoice& kubeconfig, const std::string& version) {
  MK_ASSIGN(const auto objects, list_objects(kubeconfig, kPushedNames));
  for (const api::Object& object : objects) {
    auto image = runtime::read_pushed_image(object);
    if (!image.ok()) continue;
    const auto is_it = [&](const runtime::PushedVersion& each) {
      return runtime::version_name({each, image->image}) == version;
    };
    if (std::erase_if(image->earlier, is_it) == 0) continue;
    const api::JsonObject patch{
        {"metadata", api::JsonObject{{"resourceVersion", api::text(object.resource_version())}}},
        {"spec", api::JsonObject{{"earlier", api::record::encode(image->earlier)}}}};
    MK_TRY(ask_server(kubeconfig, Question{"PATCH", fmt::format("{}/{}", kPushedNames, object.name()),
                                           api::to_json(patch)}));
  }
  return ok();
}

}  // namespace

Result<void> push_images(const KubeconfigChoice& kubeconfig, const std::string& path, const std::string& name,
                         const std::function<void(const Result<PushResult>&)>& done) {
  if (path == "-" && ::isatty(STDIN_FILENO) != 0)
    return Error(Reason::kInvalid,
                 "the standard input is a terminal; run `docker save IMAGE | mk images push -`");
  Pusher pusher;
  MK_TRY(pusher.connect(kubeconfig));
  // Each file of the archive stays open.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  auto archive = with_progress("reading the archive", [&] {
    return runtime::read_push_archive(path == "-" ? "/dev/stdin" : path, name, scratch_directory());
  });
  if (!archive.ok()) return std::move(archive).error().wrap("push " + path);
  for (const std::string& each : archive->warnings) pusher.warn(each);
  for (const ImageToPush& image : archive->images)
    for (const std::string& each : image.names) {
      const Result<PushResult> result = pusher.push(image, each);
      if (!result.ok() && may_succeed_later(result.error())) return result.error();
      done(result);
    }
  return ok();
}

Result<void> have_images_copied(const KubeconfigChoice& kubeconfig, const std::vector<std::string>& servers) {
  auto images = list_pushed_images(kubeconfig, 10);
  if (!images.ok())
    return std::move(images).error().wrap("cannot check that another server has the pushed images");
  const auto clock = rt::make_real_clock();
  for (const runtime::PushedImage& image : *images) {
    Question question{"POST", std::string(runtime::kPushPath) + "/copies",
                      api::to_json(api::JsonObject{{"manifests", api::texts(image.manifests)}})};
    std::string failure;
    const auto has_copied = [&](const std::string& server) {
      question.server = "https://" + server;
      Result<api::Json> answer = ask_server(kubeconfig, question);
      // The server waits a few seconds before it answers that the copy still runs.
      for (const rt::MonoTime began = clock->mono(); answer.ok() && !api::flag(*answer, "done");) {
        print_step(fmt::format("waiting for {} to copy the pushed image {} ({} s)", server, image.image,
                               (clock->mono() - began) / std::chrono::seconds(1)));
        answer = ask_server(kubeconfig, question);
      }
      failure = answer.ok() ? std::string(api::str(*answer, "error")) : answer.error().message();
      return failure.empty();
    };
    if (!std::ranges::any_of(servers, has_copied))
      return Error(
          Reason::kConflict,
          fmt::format("no other server has confirmed that it has the pushed image {0} ({1}); run this "
                      "command on another server, push the image again, or run `mk images remove {0}`",
                      image.image, failure));
  }
  return ok();
}

Result<runtime::PushedImage> revert_pushed_name(const KubeconfigChoice& kubeconfig, const std::string& name,
                                                const std::string& id) {
  MK_ASSIGN(const runtime::Reference reference, runtime::parse_reference(name));
  MK_ASSIGN(const auto images, list_pushed_images(kubeconfig, 60));
  const auto image =
      std::ranges::find(images, runtime::pushed_name(reference).str(), &runtime::PushedImage::image);
  if (image == images.end()) return Error(Reason::kNotFound, "the cluster has no pushed image " + name);
  const auto version = std::ranges::find_if(image->earlier, [&id](const runtime::PushedVersion& each) {
    if (id.empty()) return !each.is_reverted;
    return each.manifests.front().starts_with("sha256:" + id.substr(id.rfind(':') + 1));
  });
  if (version == image->earlier.end())
    return Error(Reason::kNotFound,
                 fmt::format("{} has no earlier version{}; `mk images list` shows the versions", name,
                             id.empty() ? "" : " " + id));
  Pusher pusher;
  MK_TRY(pusher.connect(kubeconfig));
  return pusher.give_name(version->manifests, image->image, id.empty());
}

Result<std::vector<runtime::PushedImage>> list_pushed_images(const KubeconfigChoice& kubeconfig,
                                                             int patience_seconds) {
  MK_TRY(read_kubeconfig(kubeconfig));
  const auto listed = ask_server(kubeconfig, Question{"GET", kPushedNames, "", patience_seconds});
  std::vector<runtime::PushedImage> out;
  if (!listed.ok()) return listed.error().is(Reason::kNotFound) ? Result<decltype(out)>(out) : listed.error();
  for (const api::Json& each : api::list(*listed, "items"))
    if (auto image = runtime::read_pushed_image(api::Object(each)); image.ok())
      std::ranges::move(runtime::with_earlier_versions(*image), std::back_inserter(out));
  return out;
}

Result<void> remove_pushed_image(const KubeconfigChoice& kubeconfig, const runtime::PushedImage& image) {
  if (image.image == runtime::version_name(image)) return remove_earlier_version(kubeconfig, image.image);
  MK_TRY(ask_server(kubeconfig, Question{"DELETE", fmt::format("{}/{}", kPushedNames,
                                                               runtime::pushed_object_name(image.image))}));
  return ok();
}

}  // namespace mk::cmd
