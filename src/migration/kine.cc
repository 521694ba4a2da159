#include "kine.h"

#include <sqlite3.h>

#include <filesystem>

#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::migration {
namespace {

struct CloseSqlite {
  void operator()(sqlite3* database) const { sqlite3_close_v2(database); }
  void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
};
using SqliteFile = std::unique_ptr<sqlite3, CloseSqlite>;
using SqliteQuery = std::unique_ptr<sqlite3_stmt, CloseSqlite>;

// Each change is a row; the last one of a name is its state. kine fills unused ids with gaps.
constexpr char kLive[] =
    "SELECT id, name, created, create_revision, value FROM kine "
    "WHERE id IN (SELECT MAX(id) FROM kine GROUP BY name) AND deleted = 0 AND name NOT LIKE 'gap-%' ORDER BY "
    "id";

std::string column(sqlite3_stmt* row, int number) {
  const void* data = sqlite3_column_blob(row, number);
  const auto size = static_cast<std::size_t>(sqlite3_column_bytes(row, number));
  return data == nullptr ? "" : std::string(static_cast<const char*>(data), size);
}

class Kine : public K3sStore {
 public:
  Kine(std::string path, SqliteFile file) : path_(std::move(path)), file_(std::move(file)) {}

  const char* kind() const override { return "SQLite"; }

  Result<void> each(const Take& take) override {
    sqlite3_stmt* prepared = nullptr;
    if (sqlite3_prepare_v2(file_.get(), kLive, -1, &prepared, nullptr) != SQLITE_OK) return unreadable();
    const SqliteQuery query(prepared);
    for (;;) {
      const int code = sqlite3_step(prepared);
      if (code == SQLITE_DONE) return ok();
      if (code != SQLITE_ROW) return unreadable();
      K3sEntry entry;
      entry.revision = sqlite3_column_int64(prepared, 0);
      entry.key = column(prepared, 1);
      entry.created =
          sqlite3_column_int(prepared, 2) != 0 ? entry.revision : sqlite3_column_int64(prepared, 3);
      entry.value = column(prepared, 4);
      MK_TRY(take(entry));
    }
  }

 private:
  Error unreadable() const {
    return Error(Reason::kInvalid, path_ + " cannot be read as k3s' state: " + sqlite3_errmsg(file_.get()) +
                                       "; does k3s start with it?");
  }

  const std::string path_;
  const SqliteFile file_;
};

// "immutable": no lock, no journal and no other file is made beside it.
std::string untouched(const std::string& path) {
  return "file:" + replace_all(replace_all(replace_all(path, "%", "%25"), "?", "%3f"), "#", "%23") +
         "?immutable=1";
}

}  // namespace

Result<std::unique_ptr<K3sStore>> open_kine(const std::string& path, const std::string& scratch) {
  std::error_code failed;
  const auto journal = std::filesystem::file_size(c_string(path + "-wal"), failed);
  std::string name = untouched(path);
  // What k3s could not put into the file before it ended is in the journal, and SQLite puts it there when it
  // looks.
  if (!failed && journal > 0) {
    MK_TRY(make_dirs(scratch, 0700));
    name = scratch + "/state.db";
    for (const char* suffix : {"", "-wal"}) {
      std::filesystem::copy_file(c_string(path + suffix), c_string(name + suffix),
                                 std::filesystem::copy_options::overwrite_existing, failed);
      if (failed)
        return Error(Reason::kInternalError,
                     "cannot copy " + path + suffix + " to " + scratch + ": " + failed.message());
    }
  }
  sqlite3* opened = nullptr;
  const int mode = name.starts_with("file:") ? SQLITE_OPEN_READONLY | SQLITE_OPEN_URI : SQLITE_OPEN_READWRITE;
  const int code = sqlite3_open_v2(c_string(name), &opened, mode | SQLITE_OPEN_NOMUTEX, nullptr);
  SqliteFile file(opened);
  if (code != SQLITE_OK) return Error(Reason::kInvalid, "cannot open " + path + ": " + sqlite3_errstr(code));
  return std::unique_ptr<K3sStore>(std::make_unique<Kine>(path, std::move(file)));
}

}  // namespace mk::migration
