#pragma once

#include <string>
#include <vector>

#include "mk/base/unique_fd.h"
#include "mk/volumes/trash_entry.h"

namespace mk::volumes {

// A larger claim is not kept, so that an entry fits into a page. Annotations may have 256 KiB.
inline constexpr std::size_t kTrashClaimMax = 512 << 10;

// The files of one open trash directory, whose format README.md describes. All methods block.
class TrashDirectory {
 public:
  static Result<TrashDirectory> open(const std::string& base);
  static Result<TrashDirectory> create(const std::string& base);

  int fd() const { return fd_.get(); }
  const std::string& path() const { return path_; }
  // Oldest first. It leaves out the entries that the names of the files show not to match.
  std::vector<std::string> ids(const TrashQuery& query = {}) const;
  bool has(const std::string& name) const;
  // An entry whose record is missing or unreadable has no volume, and does not expire.
  TrashEntry read(const std::string& id) const;

  // Returns the id.
  Result<std::string> add(int parent, const std::string& name, const TrashEntry& entry) const;
  Result<void> pin(const std::string& id, const std::string& holder) const;
  Result<void> unpin(const std::string& holder) const;

 private:
  TrashDirectory(std::string path, UniqueFd fd) : path_(std::move(path)), fd_(std::move(fd)) {}
  friend class TrashEraser;
  // Excludes other changes of the directory while the result is open.
  UniqueFd lock() const;
  // The suffix of the record's second name. Without a claim, the start of that of each claim in the
  // namespace.
  static std::string index_suffix(const std::string& ns, const std::string& claim);
  std::string text_of(const std::string& name) const;
  Result<void> write(const std::string& name, const std::string& text) const;
  // kNotFound: there is no such entry. kConflict: someone other than `holder` has pinned it.
  Result<void> check_available(const std::string& id, const std::string& holder) const;

  static constexpr char kRecord[] = ".json", kPin[] = ".pin", kErased[] = ".gone", kSpare[] = "spare";
  std::string path_;
  UniqueFd fd_;
};

}  // namespace mk::volumes
