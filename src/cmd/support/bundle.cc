#include "support/bundle.h"

#include <archive.h>
#include <archive_entry.h>

#include <utility>

#include "mk/base/c_string.h"
#include "mk/rt/clock.h"

namespace mk::cmd {
namespace {

Error bundle_error(archive* from) {
  const char* text = archive_error_string(from);
  return Error(Reason::kInternalError, text == nullptr ? "the archive cannot be written" : text);
}

la_ssize_t append_bytes(archive*, void* bytes, const void* data, std::size_t size) {
  static_cast<std::string*>(bytes)->append(static_cast<const char*>(data), size);
  return static_cast<la_ssize_t>(size);
}

}  // namespace

// If the archive cannot be opened, add() fails.
Bundle::Bundle() : out_(archive_write_new()), made_(rt::unix_seconds(rt::make_real_clock()->now())) {
  archive_write_set_format_gnutar(out_);
  archive_write_add_filter_gzip(out_);
  archive_write_set_bytes_in_last_block(out_, 1);
  archive_write_open(out_, &bytes_, nullptr, append_bytes, nullptr);
}

Bundle::~Bundle() {
  archive_write_free(out_);
}

Result<void> Bundle::add(const std::string& name, const std::string& text) {
  archive_entry* entry = archive_entry_new();
  archive_entry_set_pathname(entry, c_string(name));
  archive_entry_set_filetype(entry, AE_IFREG);
  archive_entry_set_perm(entry, 0600);
  archive_entry_set_mtime(entry, made_, 0);
  archive_entry_set_size(entry, static_cast<la_int64_t>(text.size()));
  const bool written =
      archive_write_header(out_, entry) == ARCHIVE_OK &&
      archive_write_data(out_, text.data(), text.size()) == static_cast<la_ssize_t>(text.size());
  archive_entry_free(entry);
  return written ? ok() : Result<void>(bundle_error(out_));
}

Result<std::string> Bundle::finish() {
  if (archive_write_close(out_) != ARCHIVE_OK) return bundle_error(out_);
  return std::move(bytes_);
}

}  // namespace mk::cmd
