#include "acme_store.h"

#include <filesystem>

#include "mk/api/resource.h"
#include "mk/base/c_string.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/pki/certificate.h"

namespace mk::migration {

Result<std::vector<K3sObject>> acme_secrets(std::string_view acme_json) {
  std::vector<K3sObject> out;
  acme_json = without_byte_order_mark(acme_json);
  if (trim(acme_json).empty()) return out;  // Traefik creates the file before it has a certificate
  const auto resolvers = api::parse_json(acme_json, own_data());
  if (!resolvers.ok() || !resolvers->is_object())
    return Error(Reason::kInvalid, "the file is not a JSON object in UTF-8");
  for (const auto& resolver : resolvers->get_object())
    for (const auto& each : api::list(resolver.value(), "Certificates")) {
      const auto certificate = api::str(each, "certificate"), key = api::str(each, "key");
      const pki::KeyPair pair(base64_decode(certificate).value_or(""), base64_decode(key).value_or(""));
      if (!pki::key_matches(pair))
        return Error(Reason::kInvalid,
                     "the certificate for " + std::string(api::str(each, "domain.main")) + " is damaged");
      // A renewal overwrites mk-acme-HOST, and this certificate may serve other hosts as well.
      api::Json secret =
          api::parse_json(R"({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
          "metadata": {"namespace": "kube-system", "labels": {"mk.io/acme": "certificate"}}})",
                          own_data())
              .value();
      api::set(secret, "metadata.name",
               api::text("traefik-acme-" + pki::sha256_hex(certificate).substr(0, 12)));
      api::JsonObject data;
      data["tls.crt"] = api::text(certificate);
      data["tls.key"] = api::text(key);
      api::set(secret, "data", std::move(data));
      out.push_back({api::resources::kSecrets, std::move(secret)});
    }
  return out;
}

std::vector<std::string> acme_files_in(const std::string& volume) {
  std::vector<std::string> out;
  std::error_code code;
  for (std::filesystem::recursive_directory_iterator at(c_string(volume), code), end; !code && at != end;
       at.increment(code))
    if (at->path().extension() == ".json" && std::filesystem::is_regular_file(at->symlink_status(code)))
      out.push_back(at->path());
  return out;
}

}  // namespace mk::migration
