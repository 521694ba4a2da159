#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "acme/challenge_records.h"
#include "acme/lego.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/gateway/gateway.h"
#include "mk/net/server.h"
#include "mk/rt/fd.h"
#include "mk/rt/frames.h"
#include "mk/rt/process.h"
#include "table/text.h"

// The process mk-lego. Whatever it starts ends with it, and its parent limits its time.
namespace mk::gateway {
namespace {

// No other process has this user, so none can read lego's environment.
constexpr uid_t kLegoUser = 65533;
constexpr std::size_t kLegoOutputMax = 4 << 20;

// lego looks up an account by its key if its file has no registration. Version 5 has moved the key.
Result<void> write_lego_account(const LegoOrder& order) {
  const std::string host = order.server.substr(8, order.server.find_first_of("/?#", 8) - 8);
  const std::string account = "accounts/" + replace_all(host, ":", "_") + "/mk/";
  MK_TRY(make_dirs(account + "keys", 0700));
  MK_TRY(write_file(account + "account.json", R"({"id":"mk","email":"mk"})", 0600));
  MK_TRY(write_file(account + "keys/mk.key", order.account_key, 0600));
  return write_file(account + "mk.key", order.account_key, 0600);
}

// Debian's build does not know its version.
LegoSyntax installed_lego_syntax() {
  rt::Command command({"lego", "run", "--help"});
  command.env.emplace();
  const std::string help = rt::run_process_blocking(command).value_or(rt::ProcessResult()).out;
  return help.find("--cert.name") == std::string::npos ? LegoSyntax::kVersion4 : LegoSyntax::kVersion5;
}

// Starts lego with `output` in the place of both its outputs.
Result<pid_t> start_lego(const LegoOrder& order, UniqueFd output) {
  MK_TRY(write_file("request.pem", order.request_pem, 0600));
  MK_TRY(write_file("ca.pem", order.ca_pem, 0600));
  rt::Command command(lego_arguments(order, installed_lego_syntax()));
  command.env = {"HOME=/tmp"};
  if (!order.ca_pem.empty()) command.env->emplace_back("LEGO_CA_CERTIFICATES=ca.pem");
  for (const auto& [name, value] : order.dns.variables) command.env->push_back(name + "=" + value);
  const UniqueFd nothing(sys::open("/dev/null", O_RDWR | O_CLOEXEC));
  for (const int each : {STDOUT_FILENO, STDERR_FILENO}) ::dup2(output.get(), each);
  auto started = rt::start_process(command, nothing.get());
  for (const int each : {STDOUT_FILENO, STDERR_FILENO}) ::dup2(nothing.get(), each);
  return started;
}

class LegoJob {
 public:
  explicit LegoJob(LegoOrder order) : order_(std::move(order)) {}

  Result<LegoReply> run() {
    Result<LegoReply> out = LegoReply();
    rt::run_until_done(loop_,
                       rt::store_into(order_.job == LegoOrder::Job::kTrial ? try_provider() : order(), out));
    return out;
  }

 private:
  rt::Task<Result<LegoReply>> order() {
    const RecordLookup look_up = [this](std::string name, dns::LookupType type) {
      return dns::look_up(loop_, *clock_, challenge_name_servers(order_.dns), std::move(name), type);
    };
    MK_CO_ASSIGN(const auto records, co_await examine_challenge_name(order_.dns, order_.host, look_up));
    if (records == ChallengeRecords::kAnswers && order_.job != LegoOrder::Job::kOrderReplacingAnswers)
      co_return LegoReply{LegoReply::Kind::kNameInUse, "the name of the challenge has another answer"};
    order_.dns.variables["LEGO_DISABLE_CNAME_SUPPORT"] =
        order_.dns.is_delegated(order_.host) ? "false" : "true";
    MK_CO_TRY(write_lego_account(order_));
    MK_CO_ASSIGN(LegoReply out, co_await follow_lego());
    if (out.kind != LegoReply::Kind::kDone) co_return out;
    MK_CO_ASSIGN(out.text, read_foreign_file("certificates/issued.crt", kLegoReplyMax));
    co_return out;
  }

  // lego's help lists providers that its build lacks, so only a run can tell. lego reads the ACME server's
  // directory, sets the provider up, and then asks for a nonce. So the directory is all that this one serves.
  rt::Task<Result<LegoReply>> try_provider() {
    const std::int64_t now = rt::unix_seconds(clock_->now());
    const pki::KeyPair ca = pki::make_ca("mk-lego", now - 3600, now + 3600);
    pki::CertificateRequest request;
    request.dns_names = {"trial.invalid"};
    MK_CO_ASSIGN(order_.request_pem, pki::make_csr(pki::make_private_key(), request));
    request.ip_addresses = {"127.0.0.1"};
    request.not_before = now - 3600;
    request.not_after = now + 3600;
    net::TlsIdentity identity;
    MK_CO_ASSIGN(identity.certificate, pki::issue(ca, request));
    MK_CO_ASSIGN(const auto server,
                 net::listen_http(loop_, *clock_, "127.0.0.1", 0, std::move(identity), {},
                                  [this](auto exchange) { return answer_trial(std::move(exchange)); }));
    order_.server = "https://127.0.0.1:" + std::to_string(server->port()) + "/";
    order_.ca_pem = ca.certificate_pem;
    auto out = co_await follow_lego();
    co_await server->stop();
    if (has_provider_) co_return LegoReply{LegoReply::Kind::kDone, ""};
    co_return out;
  }

  rt::Task<> answer_trial(std::shared_ptr<net::Exchange> exchange) {
    api::JsonObject directory;
    for (const char* each : {"newNonce", "newAccount", "newOrder"})
      directory[each] = api::text(order_.server + each);
    net::Response response(200, "application/json", api::to_json(directory));
    if (exchange->request().target != "/") {
      has_provider_ = true;
      response.status = 400;
    }
    (void)co_await exchange->respond(std::move(response));
  }

  rt::Task<Result<LegoReply>> follow_lego() {
    int ends[2] = {-1, -1};
    if (::pipe2(ends, O_CLOEXEC) != 0) co_return invalid("mk-lego cannot create a pipe");
    rt::AsyncFd pipe(loop_.executor(), ends[0]);
    MK_CO_ASSIGN(const pid_t lego, start_lego(order_, UniqueFd(ends[1])));
    std::string output;
    for (std::size_t begin = 0; output.size() < kLegoOutputMax;) {
      const std::size_t end = output.find('\n', begin);
      if (end == std::string::npos) {
        MK_CO_ASSIGN(const std::string more, co_await pipe.read_some(4096));
        if (more.empty()) co_return reply_at_end(lego, output);
        output += more;
        continue;
      }
      const std::string line = output.substr(begin, end - begin);
      begin = end + 1;
      switch (classify_lego_line(line)) {
        case LegoLine::kRecordWritten:
          co_await delay(lego);
          break;
        case LegoLine::kRateLimited:
          co_return LegoReply{LegoReply::Kind::kFailed,
                              "the ACME server refused: " +
                                  lego_last_words(line.substr(line.find("urn:")), order_.dns.variables)};
        case LegoLine::kNoProvider:
          co_return LegoReply{LegoReply::Kind::kNoProvider, ""};
        case LegoLine::kOther:
          break;
      }
    }
    co_return invalid("lego has printed too much");
  }

  // lego's own flag for a delay ends its checks, and a longer polling interval also slows the provider's
  // wait for its API. A pause of the process changes neither.
  rt::Task<> delay(pid_t lego) {
    const std::chrono::seconds time(std::exchange(order_.dns.delay_seconds, 0));
    if (time.count() == 0) co_return;
    ::kill(-lego, SIGSTOP);
    co_await clock_->sleep_for(time);
    ::kill(-lego, SIGCONT);
  }

  LegoReply reply_at_end(pid_t lego, std::string_view output) const {
    int status = 0;
    if (::waitpid(lego, &status, 0) == lego && status == 0) return {LegoReply::Kind::kDone, ""};
    const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    return {LegoReply::Kind::kFailed, "lego ended with status " + std::to_string(code) + ": " +
                                          lego_last_words(output, order_.dns.variables)};
  }

  rt::Loop loop_;
  const std::unique_ptr<rt::Clock> clock_ = rt::make_real_clock();
  LegoOrder order_;
  bool has_provider_ = false;
};

}  // namespace

void run_lego() {
  (void)rt::inherited_descriptors(kLegoProgram.sandbox);
  const auto served = []() -> Result<LegoReply> {
    MK_TRY(rt::enter_workspace(kLegoProgram.sandbox, kLegoUser));
    MK_ASSIGN(LegoOrder order, receive_lego_order(STDIN_FILENO));
    // The parent may have ended before this process could ask to end with it.
    if (::write(STDIN_FILENO, "", 0) < 0) ::_exit(1);
    return LegoJob(std::move(order)).run();
  }();
  const LegoReply reply =
      served.ok() ? *served : LegoReply{LegoReply::Kind::kUndecided, served.error().message()};
  rt::send_frame(STDIN_FILENO, static_cast<std::uint8_t>(reply.kind), reply.text);
  ::_exit(0);
}

}  // namespace mk::gateway
