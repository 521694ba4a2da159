#include "source/revision.h"

#include <fmt/format.h>

#include "mk/base/finding.h"
#include "mk/base/strings.h"
#include "mk/net/gzip.h"
#include "mk/pki/certificate.h"
#include "mk/pki/signature.h"
#include "mk/runtime/file_archive.h"

namespace mk::node {
namespace {

constexpr const char *kSumsFile = "sha256sums", *kSignatureFile = "sha256sums.sig";
constexpr std::string_view kSerialLine = "# serial ", kFolderLine = "# folder ";

Error bad_revision(std::string why) {
  return Error(Reason::kInvalid, std::move(why));
}

SetFiles files_below(const SetFiles& all, const std::string& folder) {
  SetFiles out;
  for (const auto& [path, text] : all)
    if (path.starts_with(folder)) out.emplace(path.substr(folder.size()), text);
  return out;
}

// A Git host puts the files into one directory, whose name may change with each commit.
Result<SetFiles> files_of_archive(std::string_view archive, const std::string& folder) {
  const auto wants = [&folder](std::string_view path) {
    if (!path.starts_with(folder) && !path.substr(path.find('/') + 1).starts_with(folder)) return false;
    const std::string_view name = path.substr(path.rfind('/') + 1);
    if (name.empty()) return !path.ends_with(".md/") && may_belong_to_set(std::string(path) + "a.yaml");
    return may_belong_to_set(path) || name == kSumsFile || name == kSignatureFile;
  };
  MK_ASSIGN(const auto read,
            runtime::read_archive_files(archive, {wants, kSetFilesMax, kSetFileBytesMax, kSetBytesMax}));
  SetFiles out = files_below(read.files, read.root + folder);
  return out.empty() ? files_below(read.files, folder) : out;
}

}  // namespace

Result<std::int64_t> verify_signature(const SetFiles& files, const SourceSettings& settings) {
  constexpr std::size_t kPathColumn = 66;
  if (!files.contains(kSumsFile) || !files.contains(kSignatureFile))
    return bad_revision("it is not signed, because it lacks sha256sums or sha256sums.sig");
  const std::string& sums = files.at(kSumsFile);
  if (!pki::is_signed(sums, files.at(kSignatureFile), settings.public_key))
    return bad_revision("its sha256sums is not signed with the key of source-key-file");
  std::optional<std::int64_t> serial;
  SetFiles listed;
  std::string_view folder;
  for (const std::string_view line : split(sums, '\n')) {
    if (line.starts_with(kSerialLine)) serial = parse_int(line.substr(kSerialLine.size()));
    if (line.starts_with(kFolderLine)) folder = line.substr(kFolderLine.size());
    if (line.starts_with('#') || line.size() <= kPathColumn) continue;
    const std::string_view path =
        line.substr(kPathColumn + (line.substr(kPathColumn).starts_with("./") ? 2 : 0));
    if (may_belong_to_set(path)) listed.emplace(path, line.substr(0, kPathColumn - 2));
  }
  if (!serial) return bad_revision("its sha256sums lacks the line \"# serial NUMBER\"");
  if (folder != settings.folder)
    return bad_revision(fmt::format("it is signed for the folder \"{}\", and source-folder is \"{}\"",
                                    excerpt(folder), settings.folder));
  for (const auto& [path, text] : files)
    if (may_belong_to_set(path) && listed[path] != pki::sha256_hex(text))
      return bad_revision(excerpt(path) + " does not have the checksum that sha256sums gives it");
  for (const auto& [path, sum] : listed)
    if (!files.contains(path))
      return bad_revision("it lacks " + excerpt(path) + ", which its sha256sums lists");
  return *serial;
}

Result<Revision> read_revision(std::string_view archive, const SourceSettings& settings) {
  MK_ASSIGN(SetFiles files, files_of_archive(archive, settings.folder));
  Revision out;
  if (!settings.public_key.empty()) {
    MK_ASSIGN(out.serial, verify_signature(files, settings));
  }
  std::erase_if(
      files, [](const auto& each) { return !may_belong_to_set(each.first) && !each.first.ends_with('/'); });
  erase_skipped(files);
  for (const auto& [path, text] : files)
    if (path.ends_with('/'))
      return bad_revision(fmt::format(
          "{0} is a link, a submodule or an empty directory, so manifests may be missing; replace it with "
          "files, or add a file {0}.skip",
          excerpt(path.substr(0, path.size() - 1))));
  if (files.empty())
    return bad_revision("it has no YAML or JSON file" +
                        (settings.folder.empty() ? "" : " in " + settings.folder));
  out.id = revision_of(files);
  out.packed = pack_files(files);
  if (out.packed.size() > kPackedRevisionBytesMax)
    return bad_revision(fmt::format(
        "its YAML and JSON files take more than {} KiB when compressed; source-folder selects one directory",
        kPackedRevisionBytesMax >> 10));
  return out;
}

// Each file is its path, a NUL, its size, a NUL and its content.
std::string pack_files(const SetFiles& files) {
  std::string all;
  for (const auto& [path, text] : files) all += fmt::format("{1}{0}{2}{0}{3}", '\0', path, text.size(), text);
  return net::gzip({SharedBytes(std::move(all))});
}

Result<SetFiles> unpack_files(std::string_view packed) {
  constexpr std::size_t kPiece = 1024;
  const Error damaged = bad_revision("the stored revision is damaged");
  net::GzipReader reader;
  std::string all;
  for (std::size_t at = 0; at < packed.size(); at += kPiece)
    if (!reader.read(packed.substr(at, kPiece), all).ok() || all.size() > 2 * kSetBytesMax) return damaged;
  if (!reader.finished()) return damaged;
  SetFiles out;
  for (std::string_view rest = all; !rest.empty();) {
    const std::size_t path_end = rest.find('\0'), size_end = rest.find('\0', path_end + 1);
    if (size_end == std::string_view::npos) return damaged;
    const auto size =
        static_cast<std::size_t>(parse_int(rest.substr(path_end + 1, size_end - path_end - 1)).value_or(-1));
    if (size >= rest.size() - size_end) return damaged;
    out.emplace(rest.substr(0, path_end), rest.substr(size_end + 1, size));
    rest.remove_prefix(size_end + 1 + size);
  }
  return out;
}

}  // namespace mk::node
