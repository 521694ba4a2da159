#include "source/fetcher.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include <fstream>

#include "mk/api/record.h"
#include "mk/base/finding.h"
#include "mk/base/strings.h"
#include "mk/base/url_parts.h"
#include "mk/host/fs.h"
#include "mk/net/curl.h"
#include "mk/node/source.h"
#include "mk/rt/process.h"
#include "mk/rt/sandbox.h"
#include "mk/runtime/file_archive.h"

namespace mk::node {
namespace {

constexpr std::size_t kArchiveBytesMax = 32 << 20, kFetcherMessageMax = 2 << 20, kTagMax = 256;
constexpr unsigned kFetchSecondsMax = 30 * 60;
// The process needs the machine's files and network. Sandboxes of its own decode the archive.
constexpr rt::SandboxedProgram kFetcher{{"fetch-source", 0, rt::NetworkAccess::kConnect}, nullptr};

struct FetchRequest {
  SourceSettings settings = {};
  std::string known_tag = {};

  static void fields(auto&& field) {
    field("settings", &FetchRequest::settings);
    field("knownTag", &FetchRequest::known_tag);
  }
};

struct FetchAnswer {
  std::string error = {};
  bool is_invalid = false;
  std::string tag = {}, id = {}, packed = {};  // The last is in base64.
  std::int64_t serial = 0;

  static void fields(auto&& field) {
    field("error", &FetchAnswer::error);
    field("invalid", &FetchAnswer::is_invalid);
    field("tag", &FetchAnswer::tag);
    field("id", &FetchAnswer::id);
    field("packed", &FetchAnswer::packed);
    field("serial", &FetchAnswer::serial);
  }
};

template <class Message>
Result<void> send_message(int channel, const Message& message) {
  if (host::write_fully(channel, api::to_json(api::record::encode(message))) &&
      ::shutdown(channel, SHUT_WR) == 0)
    return ok();
  return Error(Reason::kServiceUnavailable, "mk fetch-source has ended early");
}

template <class Message>
Result<Message> receive_message(int channel) {
  std::string text;
  char piece[4096];
  while (text.size() <= kFetcherMessageMax) {
    const ssize_t count = ::read(channel, piece, sizeof piece);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) break;
    text.append(piece, static_cast<std::size_t>(count));
  }
  auto message = api::record::parse<Message>(text, own_data());
  if (message.ok()) return message;
  return Error(Reason::kServiceUnavailable, "mk fetch-source was killed, or has not ended within 30 minutes");
}

// The login goes into a header, which a redirect to another host loses and no error quotes.
Result<runtime::DownloadedArchive> download_archive(const FetchRequest& asked) {
  const UrlParts url(asked.settings.url);
  net::CurlRequest request;
  request.url = fmt::format("{}://{}{}", url.scheme, url.endpoint, url.target);
  request.tls.refuse_downgrade = true;
  if (url.login)
    request.headers.push_back("Authorization: Basic " +
                              base64_encode(url_decode(*url.login, false).value_or(std::string(*url.login))));
  if (!asked.known_tag.empty()) request.headers.push_back("If-None-Match: " + asked.known_tag);
  std::string bytes;
  request.sink.emplace(kArchiveBytesMax,
                       [&bytes](int, std::string_view more) { return bytes += more, ok(); });
  auto answer = net::Curl({limits::kChannelResponse, "the source"}).perform(request);
  if (!answer.ok() && answer.error().is(Reason::kRequestEntityTooLarge))
    return Error(Reason::kInvalid, fmt::format("the archive has more than {} MiB", kArchiveBytesMax >> 20));
  if (!answer.ok()) {
    const std::string_view path = url.target.substr(0, url.target.find('?'));
    std::string message = answer.error().message();
    for (const std::string_view secret : {url.target, path})
      if (secret.size() > 1) message = replace_all(std::move(message), secret, "");
    return Error(Reason::kServiceUnavailable, message);
  }
  if (answer->status == 304 && !asked.known_tag.empty())
    return runtime::DownloadedArchive{asked.known_tag, std::nullopt};
  if (answer->status != 200)
    return Error(Reason::kServiceUnavailable,
                 fmt::format("{} answers with HTTP status {}", url.endpoint, answer->status));
  const std::string& tag = answer->headers["etag"];
  return runtime::DownloadedArchive{tag.size() <= kTagMax ? tag : "", std::move(bytes)};
}

Result<FetchAnswer> fetch_here(const FetchRequest& asked) {
  const SourceSettings& settings = asked.settings;
  const UrlParts url(settings.url);
  const runtime::ArtifactRequest artifact{std::string(url.after_scheme), asked.known_tag,
                                          settings.registries_yaml,      settings.uses_default_registry,
                                          settings.public_key.empty(),   kArchiveBytesMax};
  MK_ASSIGN(const auto archive,
            url.scheme == "oci" ? runtime::download_artifact(artifact) : download_archive(asked));
  if (!archive.bytes) return FetchAnswer{.tag = archive.tag};
  MK_ASSIGN(const Revision revision, read_revision(*archive.bytes, settings));
  return FetchAnswer{.tag = archive.tag,
                     .id = revision.id,
                     .packed = base64_encode(revision.packed),
                     .serial = revision.serial};
}

}  // namespace

int run_source_fetcher() {
  rt::inherited_descriptors(kFetcher.sandbox);
  ::alarm(kFetchSecondsMax);
  std::ofstream("/proc/self/oom_score_adj") << 1000;  // Its end fails only one poll.
  const auto asked = receive_message<FetchRequest>(STDIN_FILENO);
  if (!asked.ok()) return 1;
  auto answer = fetch_here(*asked);
  if (!answer.ok())
    answer = FetchAnswer{excerpt(answer.error().message()), answer.error().is(Reason::kInvalid)};
  return send_message(STDIN_FILENO, *answer).ok() ? 0 : 1;
}

rt::Task<Result<Fetched>> fetch_source(rt::BlockingPool& pool, SourceSettings settings,
                                       std::string known_tag) {
  const auto start = []() -> Result<std::shared_ptr<rt::SandboxedProcess>> {
    MK_ASSIGN(auto process, rt::SandboxedProcess::start(kFetcher, {}, {}, rt::environment_with({})));
    return std::shared_ptr(std::move(process));
  };
  // A cancelled task ends the exchange, for which the pool's destructor would wait.
  struct Running {
    std::shared_ptr<rt::SandboxedProcess> process;
    ~Running() { ::shutdown(process->channel(), SHUT_RDWR); }
  };
  MK_CO_ASSIGN(auto process, co_await pool.run(start));
  const Running running{process};
  auto exchange = [process,
                   asked = FetchRequest{std::move(settings), std::move(known_tag)}]() -> Result<FetchAnswer> {
    MK_TRY(send_message(process->channel(), asked));
    return receive_message<FetchAnswer>(process->channel());
  };
  MK_CO_ASSIGN(const FetchAnswer answer, co_await pool.run(std::move(exchange)));
  if (!answer.error.empty())
    co_return Error(answer.is_invalid ? Reason::kInvalid : Reason::kServiceUnavailable, answer.error);
  if (answer.id.empty()) co_return Fetched{answer.tag};
  co_return Fetched{answer.tag,
                    Revision{answer.id, base64_decode(answer.packed).value_or(""), answer.serial}};
}

}  // namespace mk::node
