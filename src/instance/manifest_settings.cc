#include "manifest_settings.h"

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/url_parts.h"
#include "mk/pki/certificate.h"

namespace mk::instance {
namespace {

// Servers publish this value, and the URL may contain a secret. Each server may have its own login.
std::string source_digest(const Options& options) {
  constexpr std::size_t kDigits = 6;
  const UrlParts url(options.source_url);
  const std::string place = std::string(url.endpoint).append(url.target.substr(0, url.target.find('?')));
  return place.empty() ? ""
                       : "digest-" + pki::sha256_hex(place + " " + options.source_folder).substr(0, kDigits);
}

std::string source_key_digest(const Options& options) {
  constexpr std::size_t kDigits = 12;
  if (options.source_key_file.empty()) return "";
  return "digest-" +
         pki::sha256_hex(trim(read_file(options.source_key_file).value_or(""))).substr(0, kDigits);
}

}  // namespace

std::vector<Setting> manifest_settings() {
  return {
      Setting("source-url", &Options::source_url,
              "source of manifests that the cluster follows: the https:// URL of a compressed tar, or "
              "oci://HOST/NAME:TAG")
          .secret()
          .shared({"source", Agreement::kAdvised, source_digest}),
      Setting("source-folder", &Options::source_folder,
              "directory of the source that has the manifests (default: all of it)"),
      Setting("source-key-file", &Options::source_key_file,
              "file with the public key in PEM that must have signed each revision")
          .shared({"sourceKey", Agreement::kAdvised, source_key_digest}),
      Setting("source-window", &Options::source_window,
              "time in which a new revision may be applied, for example \"sat,sun 22:00-04:00 "
              "Europe/Berlin\" (default: always)"),
      Setting("source-poll-seconds", &Options::source_poll_seconds, "time between two polls of the source"),
      Setting("site-values-file", &Options::site_values_file,
              "file with lines NAME=value, which manifests use as $(mk.site.NAME)"),
  };
}

}  // namespace mk::instance
