#pragma once

#include <string>
#include <vector>

#include "mk/volumes/choice.h"
#include "mk/volumes/operation.h"
#include "mk/volumes/trash_entry.h"

// What the plan of an operation decides from objects alone. All pure.
namespace mk::volumes {

struct Plan {
  std::vector<Item> items = {};
  std::vector<std::string> notes = {};
  std::vector<Item> missing = {};  // asked for, but without data; each has its error
};

// The volume, and the local-path volumes of its node that share a pod with it, also through other volumes.
std::vector<api::Object> sharing_a_pod(const api::Object& volume, const std::vector<api::Object>& volumes,
                                       const std::vector<api::Object>& pods);

// Why a pod like this one cannot be scheduled on the node, which has the `neighbours`; "" if no cause is
// known.
std::string why_unfit(const api::Object& pod, const api::Object& node,
                      const std::vector<api::Object>& neighbours);

// Annotation of a PersistentVolume: a directory of the server on its node that lies in the volume's.
inline constexpr std::string_view kHoldsServerFiles = "mk.io/holds-server-files";

// Names mk, another volume, or a pod with a hostPath, whose path on the node is the volume's directory or
// lies in it; "" if there is none. Paths are compared as text.
std::string other_user_of(const api::Object& volume, const api::Object& node,
                          const std::vector<api::Object>& others, const std::vector<api::Object>& pods);

// An entry of a trash, as its node has described it.
struct Trashed {
  std::string node;
  TrashEntry entry;
};
DataCopy trashed_copy(const Trashed& trashed, DataCopy::Wish wish);

// Annotation of a volume: which data an undelete has given it. A repeated command then takes neither an older
// entry nor the one that the first command has replaced.
inline constexpr std::string_view kUndeleted = "mk.io/undeleted";
struct Undeleted {
  std::string claim, time, operation;  // The claim is NAMESPACE/NAME.

  static void fields(auto&& field) {
    field("claim", &Undeleted::claim);
    field("time", &Undeleted::time);
    field("operation", &Undeleted::operation);
  }
};

// The claim of an entry. A node keeps it as of the last mount, and may lack it.
api::Object claim_of(const TrashEntry& entry);

// The entries that an undelete takes. Those that it leaves out get a note. `earlier` has the annotations of
// the namespace's volumes. A restore gets the newest entry of its claim, to compare it with its backup.
Result<std::vector<Trashed>> choose_trashed(const OperationSpec& spec, std::vector<Trashed> all,
                                            const std::vector<Undeleted>& earlier,
                                            std::vector<std::string>& notes);

}  // namespace mk::volumes
