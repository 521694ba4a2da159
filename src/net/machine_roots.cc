#include "mk/net/machine_roots.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <memory>
#include <unordered_set>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "proxy_choice.h"
#include "trusted_roots.h"

namespace mk::net {
namespace {

std::string g_given_roots;  // set only in a process with one thread

bool is_certificate(std::string_view pem) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(
      BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
  const std::unique_ptr<X509, decltype(&X509_free)> parsed(
      PEM_read_bio_X509(input.get(), nullptr, nullptr, nullptr), X509_free);
  ERR_clear_error();
  return parsed != nullptr;
}

}  // namespace

std::vector<std::string> files_of_root_directories() {
  std::string directories = environment_variable("SSL_CERT_DIR");
  if (directories.empty()) directories = "/etc/ssl/certs:/etc/pki/tls/certs";
  std::vector<std::string> out;
  for (const auto directory : split(directories, ':'))
    for (const std::string& name : names_in(std::string(directory)))
      out.push_back(std::string(directory) + "/" + name);
  return out;
}

std::string read_root_files(MalformedRoots malformed) {
  constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----", kEnd = "-----END CERTIFICATE-----";
  std::string out;
  std::unordered_set<std::string> seen;
  const auto add = [&](const std::string& path, bool verify) {
    const std::string text = read_file(path).value_or("");
    for (auto end = text.find(kEnd); end != std::string::npos; end = text.find(kEnd, end + 1)) {
      const auto begin = text.rfind(kBegin, end);
      if (begin == std::string::npos) continue;
      const auto [pem, is_new] = seen.insert(text.substr(begin, end + kEnd.size() - begin));
      if (is_new && (!verify || malformed == MalformedRoots::kKept || is_certificate(*pem)))
        out.append(*pem).append("\n");
    }
  };
  // A malformed CA would hide those after it. Parsing is slow, so the distribution's bundle is believed.
  add(trusted_roots(), !environment_variable("SSL_CERT_FILE").empty());
  for (const std::string& path : files_of_root_directories()) add(path, true);
  return out;
}

std::string read_machine_roots() {
  return read_root_files(MalformedRoots::kLeftOut);
}

void use_machine_roots(std::string pem) {
  g_given_roots = std::move(pem);
}

const std::string& given_machine_roots() {
  return g_given_roots;
}

}  // namespace mk::net
