#pragma once

#include <cstdint>
#include <string>
#include <vector>

// How a command looks inside the backups. POST /mk/v1/backup/read takes a ReadRequest, and returns a
// ReadPiece with the id of a stream. `read-next` returns the following pieces, and `read-close` ends the
// stream; both take a ReadPiece with the id and the offset. All are POSTs, so a role that may GET every path
// gets no data.
namespace mk::backup {

// The directory of a volume's snapshot that holds its files.
inline constexpr char kVolumeRoot[] = "data";

struct ReadRequest {
  // "claims": the stream has a line for each saved claim, with its namespace and the time of its newest copy.
  // "history": the stream has a ClaimCopy on each line.
  // "ls": it has a line with the ClaimCopy, and one for each restic::Node, whose path begins at the volume.
  // "get": it has a line with the ClaimCopy and one with the Contents. The file or a tar archive follows.
  std::string verb = {};
  std::string ns = {}, claim = {}, path = {};
  std::int64_t number = 0;
  std::string until = {};

  static void fields(auto&& field) {
    field("verb", &ReadRequest::verb);
    field("namespace", &ReadRequest::ns);
    field("claim", &ReadRequest::claim);
    field("path", &ReadRequest::path);
    field("number", &ReadRequest::number);
    field("until", &ReadRequest::until);
  }
};

struct ReadPiece {
  std::string id = {};
  std::int64_t offset = 0;
  std::string base64 = {};
  bool is_last = false;  // The stream is complete, and its source has reported no error.

  static void fields(auto&& field) {
    field("id", &ReadPiece::id);
    field("offset", &ReadPiece::offset);
    field("base64", &ReadPiece::base64);
    field("last", &ReadPiece::is_last);
  }
};

// What one backup has of a claim.
struct ClaimCopy {
  std::int64_t number = 0;
  std::string time = {};  // of the data, which is older than the backup if the volume could not be saved
  std::int64_t bytes = 0;
  std::string state = {}, why = {}, volume = {};
  std::vector<std::string> notes = {};

  static void fields(auto&& field) {
    field("number", &ClaimCopy::number);
    field("time", &ClaimCopy::time);
    field("bytes", &ClaimCopy::bytes);
    field("state", &ClaimCopy::state);
    field("why", &ClaimCopy::why);
    field("volume", &ClaimCopy::volume);
    field("notes", &ClaimCopy::notes);
  }
};

// What a download must consist of, according to a listing that precedes it.
struct Contents {
  bool is_directory = false, is_executable = false;
  std::string time = {};
  std::int64_t files = 0, directories = 0, bytes = 0;
  std::int64_t special_files = 0;  // devices, sockets and pipes
  // restic archives the special files of the top directory as if they were empty files.
  std::vector<std::string> special_names = {};

  static void fields(auto&& field) {
    field("directory", &Contents::is_directory);
    field("executable", &Contents::is_executable);
    field("time", &Contents::time);
    field("files", &Contents::files);
    field("directories", &Contents::directories);
    field("bytes", &Contents::bytes);
    field("specialFiles", &Contents::special_files);
    field("specialNames", &Contents::special_names);
  }
};

}  // namespace mk::backup
