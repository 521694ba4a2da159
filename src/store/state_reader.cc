#include "mk/store/state_reader.h"

#include "state_table.h"

namespace mk::store {

Result<std::unique_ptr<StateReader>> StateReader::open(const std::string& path) {
  MK_ASSIGN(auto table, StateTable::open(path));
  return std::make_unique<StateReader>(std::move(table));
}

StateReader::StateReader(std::unique_ptr<StateTable> table) : table_(std::move(table)) {}

StateReader::~StateReader() = default;

Result<void> StateReader::each_key(const KeyVisit& visit) {
  return table_->each_key(visit);
}

Result<Range> StateReader::range(const std::string& prefix, const std::string& after, std::size_t limit) {
  return table_->range(prefix, after, limit, 0);
}

}  // namespace mk::store
