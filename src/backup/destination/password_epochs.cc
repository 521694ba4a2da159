#include "destination/password_epochs.h"

#include "destination/password.h"
#include "mk/instance/cluster_secrets.h"

namespace mk::backup {
namespace {

// An owner may have removed the directories of earlier epochs.
constexpr std::size_t kEpochGapMax = 3;

std::string link_path(std::size_t epoch) {
  return in_epoch(kSiteRepository, epoch) + "/earlier-password";
}

Result<std::size_t> count_epochs(const FileStore& store) {
  std::size_t count = 1;
  for (std::size_t epoch = 1; epoch < count + kEpochGapMax; ++epoch) {
    MK_ASSIGN(const auto files, store.list(in_epoch(kSiteRepository, epoch)));
    if (!files.empty()) count = epoch + 1;
  }
  return count;
}

// Finds the password of an epoch and that of the one before, unless the link between them is lost.
void follow_link(const Catalog& catalog, std::size_t epoch, const std::vector<std::string>& known,
                 std::vector<std::string>& passwords) {
  const std::string link = catalog.store().read(link_path(epoch)).value_or("");
  for (const std::string& each : passwords[epoch].empty() ? known : std::vector{passwords[epoch]}) {
    const auto earlier = instance::unseal_secrets(link, each);
    if (!earlier.ok()) continue;
    passwords[epoch] = each;
    passwords[epoch - 1] = *earlier;
    return;
  }
}

// Returns the first password that restic accepts for the repositories of an epoch, or "".
std::string try_passwords(const Catalog& catalog, std::size_t epoch, const std::vector<std::string>& known) {
  // An epoch may have only its link yet, and then restic would accept any password.
  if (epoch > 0 && !catalog.destination().has(in_epoch(kSiteRepository, epoch)).value_or(false)) return "";
  std::vector<std::string> passwords(epoch + 1);
  for (const std::string& each : known) {
    passwords.back() = each;
    const auto listed = catalog.with_passwords(passwords).survey();
    if (listed.ok() || !listed.error().is(Reason::kUnauthorized)) return each;
  }
  return "";
}

Result<Catalog> find_passwords(const Catalog& catalog, const std::vector<std::string>& known) {
  MK_ASSIGN(const std::size_t count, count_epochs(catalog.store()));
  // The first use of the catalog tries a single password.
  if (count == 1 && known.size() == 1) return catalog.with_passwords(known);
  std::vector<std::string> passwords(count);
  for (std::size_t epoch = count; epoch-- > 0;) {
    if (epoch > 0) follow_link(catalog, epoch, known, passwords);
    if (passwords[epoch].empty()) passwords[epoch] = try_passwords(catalog, epoch, known);
  }
  return catalog.with_passwords(std::move(passwords));
}

}  // namespace

Result<Catalog> open_with_password(const instance::Options& options, const std::string& address,
                                   const std::string& scratch, const std::string& cache,
                                   const std::shared_ptr<restic::Control>& control) {
  MK_ASSIGN(Destination destination, Destination::open(options, address, scratch));
  MK_ASSIGN(const auto known, known_passwords(options));
  MK_TRY(restic::installed_version());
  return find_passwords(Catalog(std::move(destination), cache, control, options.backup_bandwidth), known);
}

Result<Catalog> leave_retired_password(const instance::Options& options, const Catalog& catalog) {
  if (!is_retired(options, catalog.destination().passwords().back())) return catalog;
  MK_ASSIGN(const auto known, known_passwords(options));
  // Another task or server may have begun the epoch since the catalog was opened.
  MK_ASSIGN(const Catalog present, find_passwords(catalog, known));
  std::vector<std::string> passwords = present.destination().passwords();
  if (passwords.back().empty()) return later_password_error(present.destination().text());
  if (!is_retired(options, passwords.back())) return present;
  const std::string link = instance::seal_secrets(passwords.back(), known.front());
  MK_TRY(present.store().write(link_path(passwords.size()), link));
  passwords.push_back(known.front());
  return present.with_passwords(std::move(passwords));
}

}  // namespace mk::backup
