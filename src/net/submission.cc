#include "mk/net/submission.h"

#include <algorithm>
#include <memory>

#include "curl_library.h"
#include "mk/base/c_string.h"
#include "mk/base/strings.h"
#include "mk/net/machine_roots.h"
#include "proxy_choice.h"

namespace mk::net {
namespace {

constexpr long kSubmissionSeconds = 30;
constexpr std::size_t kKeptOfAnswer = 1024;

using CurlList = std::unique_ptr<curl_slist, decltype(CurlLibrary::slist_free_all)>;

CurlList curl_list_of(const std::vector<std::string>& texts) {
  curl_slist* list = nullptr;
  for (const std::string& text : texts) list = curl().slist_append(list, c_string(text));
  return {list, curl().slist_free_all};
}

std::size_t keep_answer(char* data, std::size_t, std::size_t size, void* user) {
  auto& body = *static_cast<std::string*>(user);
  body.append(data, std::min(size, kKeptOfAnswer - body.size()));
  return size;
}

// libcurl passes each line of an SMTP server's replies as a header.
std::size_t keep_refusal(char* data, std::size_t, std::size_t size, void* user) {
  const std::string_view line(data, std::min(size, kKeptOfAnswer));
  if (line.starts_with('4') || line.starts_with('5')) *static_cast<std::string*>(user) = trim(line);
  return size;
}

std::size_t read_mail(char* into, std::size_t, std::size_t size, void* user) {
  auto& left = *static_cast<std::string_view*>(user);
  const std::size_t count = left.copy(into, size);
  left.remove_prefix(count);
  return count;
}

int check_stop(void* user, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<const std::atomic<bool>*>(user)->load() ? 1 : 0;
}

std::string variable_for_mail(const char* name) {
  return to_lower(name).starts_with("http") ? "" : environment_variable(name);
}

Result<void> check_submission(const Submission& submission) {
  const std::string all = submission.url + submission.user + submission.password + submission.sender +
                          join(submission.headers, "") + join(submission.recipients, "");
  if (!has_nul(all) && all.find_first_of("\r\n") == std::string::npos) return ok();
  return Error(Reason::kInvalid, "a URL, a header or a credential contains a line break or a NUL byte");
}

Error explain_submission(CURLcode code, const std::string& detail, const std::string& refusal) {
  std::string text = detail.empty() ? curl().strerror(code) : detail;
  if (code == CURLE_URL_MALFORMAT) text = "libcurl cannot parse the URL";  // the detail may quote it
  if (code == CURLE_USE_SSL_FAILED) text = "the mail server does not offer STARTTLS";
  if (code == CURLE_LOGIN_DENIED) text = "the mail server refuses the user or the password";
  if (code == CURLE_PEER_FAILED_VERIFICATION)
    text = "its TLS certificate is not trusted (" + text + "); check this machine's clock and CAs";
  if (!refusal.empty()) text += "; the server replied: " + refusal;
  return Error(Reason::kServiceUnavailable, text);
}

}  // namespace

Result<SubmissionAnswer> submit(const Submission& submission, const std::atomic<bool>& stop) {
  if (!curl().failure.empty()) return Error(Reason::kServiceUnavailable, curl().failure);
  MK_TRY(check_submission(submission));
  const bool is_mail = submission.url.starts_with("smtp");
  const CurlList list = curl_list_of(is_mail ? submission.recipients : submission.headers);
  SubmissionAnswer answer;
  std::string refusal, roots;
  std::string_view unsent = submission.body;
  char detail[CURL_ERROR_SIZE] = "";
  // The handle ends before all that it points to, because it still says QUIT to a mail server.
  const std::unique_ptr<CURL, decltype(CurlLibrary::cleanup)> handle(curl().easy_init(), curl().cleanup);
  if (!handle) return Error(Reason::kServiceUnavailable, "libcurl cannot start a transfer");
  const auto set = [&](CURLoption option, auto value) { curl().setopt(handle.get(), option, value); };
  set(CURLOPT_URL, c_string(submission.url));
  set(CURLOPT_PROTOCOLS_STR, "http,https,smtp,smtps");
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_PROXY, c_string(proxy_for(submission.url, is_mail ? variable_for_mail : environment_variable)));
  set(CURLOPT_NOPROXY, "");
  set(CURLOPT_TIMEOUT, kSubmissionSeconds);
  set(CURLOPT_ERRORBUFFER, detail);
  set(CURLOPT_WRITEFUNCTION, &keep_answer);
  set(CURLOPT_WRITEDATA, &answer.body);
  set(CURLOPT_NOPROGRESS, 0L);
  set(CURLOPT_XFERINFOFUNCTION, &check_stop);
  set(CURLOPT_XFERINFODATA, &stop);
  for (const CURLoption option : {CURLOPT_CAINFO, CURLOPT_CAPATH})
    set(option, static_cast<const char*>(nullptr));
  if (!submission.url.starts_with("http:")) roots = read_machine_roots();
  curl_blob blob{roots.data(), roots.size(), CURL_BLOB_NOCOPY};
  if (!roots.empty()) set(CURLOPT_CAINFO_BLOB, &blob);
  if (!submission.user.empty() || !submission.password.empty()) {
    set(CURLOPT_USERNAME, c_string(submission.user));
    set(CURLOPT_PASSWORD, c_string(submission.password));
  }
  if (is_mail) {
    set(CURLOPT_USE_SSL, static_cast<long>(submission.requires_starttls ? CURLUSESSL_ALL : CURLUSESSL_NONE));
    set(CURLOPT_HTTPPROXYTUNNEL, 1L);
    set(CURLOPT_SERVER_RESPONSE_TIMEOUT, kSubmissionSeconds);  // also limits the wait after QUIT
    set(CURLOPT_MAIL_FROM, c_string(submission.sender));
    set(CURLOPT_MAIL_RCPT, list.get());
    set(CURLOPT_UPLOAD, 1L);
    set(CURLOPT_READFUNCTION, &read_mail);
    set(CURLOPT_READDATA, &unsent);
    set(CURLOPT_HEADERFUNCTION, &keep_refusal);
    set(CURLOPT_HEADERDATA, &refusal);
  } else {
    set(CURLOPT_USERAGENT, "mk");
    set(CURLOPT_HTTPHEADER, list.get());
    if (!unsent.empty()) set(CURLOPT_POSTFIELDSIZE, static_cast<long>(unsent.size()));
    if (!unsent.empty()) set(CURLOPT_POSTFIELDS, unsent.data());
  }
  if (const CURLcode code = curl().perform(handle.get()); code != CURLE_OK)
    return explain_submission(code, detail, refusal);
  long status = 0;
  curl_off_t retry_after = 0;
  curl().getinfo(handle.get(), CURLINFO_RESPONSE_CODE, &status);
  curl().getinfo(handle.get(), CURLINFO_RETRY_AFTER, &retry_after);
  answer.status = static_cast<int>(status);
  answer.retry_after = retry_after;
  return answer;
}

}  // namespace mk::net
