// Stalls threads where they take or release a lock, although that makes no system call.
//
// Every kind of lock comes down to an atomic instruction, even if it is inlined or its program is static or stripped.
// While the fault lasts, each such instruction in the files of a node's processes is therefore a *site* with a
// breakpoint. A thread that hits one shows its `Place`. The seed of the injection ranks all places, and threads stall
// at the first few that have occurred, just before or just after the instruction. The entries of functions can serve as
// sites instead, for races in code without locks.
//
// A hit costs about as much as a system call, so a site has a credit of hits, which grows with each new place. When
// that is used up, the site loses its breakpoint. It gets it back after a rest only if it leads to a chosen place.
//
// A thread of CPython stalls twice. While it holds the global lock, it can only make another thread ask for that. It
// then hands the lock over, and waits for a futex until the other has taken it. The second stall comes just before it
// asks for the lock again, which it would otherwise get at the other's first system call.
//
// A stall changes nothing but the time at which a thread goes on, so any real scheduler can have the same effect.
#include "scheduling/lock_stalls.hpp"

#include <linux/futex.h>

#include <algorithm>
#include <unordered_set>

#include "calls.hpp"
#include "symbols/places.hpp"

namespace gong {

struct Site {
  uint8_t original = 0;  // the byte that the breakpoint replaces
  bool is_planted = false;
  // The rest concerns one injection. A site of an earlier one keeps its breakpoint until a thread hits it.
  uint64_t injection = 0;
  int credit = 0, hits = 0;
  bool has_rested = false;
  uint64_t best_rank = UINT64_MAX;  // among its places
};

// A stall that begins when a thread has executed an atomic instruction.
struct DueStall {
  uint64_t address;  // of the next instruction
  std::string place;
};

// What a process has learned during one injection.
struct Progress {
  uint64_t injection = 0;
  int hits = 0;
  std::unordered_set<uint64_t> seen;      // the pairs of a site and a place
  std::map<uint64_t, int> chosen;         // the lowest ranks, each with its number of stalls
  std::multimap<Time, uint64_t> resting;  // the sites that get their breakpoints back, and when
  std::optional<DueStall> due;
};

struct Breakpoints {
  Program program;
  std::unordered_map<uint64_t, Site> sites;
  Progress progress;
};

namespace {

constexpr size_t kChosenPlaces = 8;
// A thread of CPython asks for the global lock after it has waited for 5 ms, and its timer may be 2 ms late.
constexpr Time kUntilHandOver = 8 * kMillisecond;
// These limits trade CPU time for reach, and have not been tuned. A site in the C library serves all locks of its kind.
constexpr int kCredit = 8, kCreditInCLibrary = 200, kCreditPerPlace = 8;
constexpr int kHitsMax = 8000;  // of one process in one injection
constexpr Time kRest = 10 * kMillisecond;
constexpr size_t kEntriesMax = 1000;  // of the functions of one file

// Replaces a byte of code, if it has the expected value. The library may have been unloaded.
bool replace_byte(const Thread& thread, uint64_t address, uint8_t expected, uint8_t replacement) {
  const uint64_t start = address - address % sizeof(long);
  errno = 0;
  long word = ptrace(PTRACE_PEEKTEXT, thread.id, start, 0);
  uint8_t& byte = reinterpret_cast<uint8_t*>(&word)[address - start];
  if (errno != 0 || std::exchange(byte, replacement) != expected) return false;
  return ptrace(PTRACE_POKETEXT, thread.id, start, word) == 0;
}

// The breakpoints of the process of a stopped thread.
class Stalls {
 public:
  Stalls(World& world, Thread& thread)
      : world_(world),
        thread_(thread),
        node_(thread.process->clock->lock_stalls),
        program_(thread.process->breakpoints->program),
        sites_(thread.process->breakpoints->sites),
        progress_(thread.process->breakpoints->progress) {}

  void prepare_turn() {
    if (progress_.injection != node_.injection) begin_injection();
    end_rests();
    if (thread_.hand_over != Thread::HandOver::kBegun || program_.mutex_lock == 0) return;
    if (Site& site = sites_[program_.mutex_lock]; !site.is_planted) plant(program_.mutex_lock, site);
  }

  void on_hit(const Registers& registers, Site& site) {
    const uint64_t address = registers.instruction();
    if (progress_.due && progress_.due->address == address) {
      lift(address, site);
      return stall(std::exchange(progress_.due, {})->place);
    }
    if (address == program_.mutex_lock && thread_.hand_over == Thread::HandOver::kBegun) {
      lift(address, site);
      return stall_again();
    }
    const bool is_current = site.injection == node_.injection && site.injection != 0 && progress_.hits < kHitsMax;
    if (!is_current) return lift(address, site);
    end_rests();
    ++site.hits;
    const std::optional<Place> place = place_of(program_, thread_, registers);
    if (!place) return pass(registers, site);
    const uint64_t rank = scramble(place->digest() ^ node_.injection);
    const bool may_stall = note(address, site, rank) && world_.now() >= node_.quiet_until && !progress_.due;
    // The chance falls with each stall, because the busiest place would otherwise get nearly all of them.
    if (may_stall && thread_.timing.one_in(2 + progress_.chosen.at(rank))) {
      ++progress_.chosen.at(rank);
      const std::string name = describe_place(program_, thread_, *place);
      if (thread_.timing.one_in(2) || !stall_after(address, name)) return stall(name);
    }
    pass(registers, site);
  }

 private:
  void begin_injection() {
    progress_ = Progress{};
    progress_.injection = node_.injection;
    if (thread_.stat_field(4) == std::to_string(world_.root)) return;  // the runner's child is gong's keeper
    program_ = read_program(world_, thread_);
    for (const Module& module : program_.modules) {
      for (const uint64_t in_file : node_.at_functions ? some_entries(module) : module.binary->atomic_instructions()) {
        const uint64_t address = in_file + module.shift;
        if (address < module.start || address >= module.end || is_left_out(module, in_file)) continue;
        Site& site = sites_[address];
        if (!site.is_planted) plant(address, site);
        site = {site.original, site.is_planted, node_.injection, module.is_c_library ? kCreditInCLibrary : kCredit};
      }
    }
  }

  // CPython switches threads only after it has taken a lock, and few races need a thread that stalls with the lock in
  // hand. Most injections therefore save the hits and the stalls at its semaphores for the releases.
  bool is_left_out(const Module& module, uint64_t address) const {
    if (!program_.has_global_lock || !module.is_c_library || scramble(node_.injection) % 4 == 0) return false;
    const std::string_view function = module.binary->name_at(address);
    return function.starts_with("sem_") && function != "sem_post";
  }

  std::vector<uint64_t> some_entries(const Module& module) const {
    if (module.is_c_library) return {};
    const std::vector<Function>& functions = module.binary->functions();
    const size_t one_in = functions.size() / kEntriesMax + 1;
    std::vector<uint64_t> entries;
    for (const Function& function : functions) {
      if (scramble(function.start ^ node_.injection) % one_in == 0) entries.push_back(function.start);
    }
    return entries;
  }

  // Returns the instruction at an address, if the memory still holds what the file does.
  std::string_view instruction_at(uint64_t address) const {
    const Module* module = program_.module_at(address);
    if (module == nullptr) return {};
    const std::string_view code = module->binary->bytes_at(address - module->shift, kInstructionSizeMax);
    const std::optional<Instruction> instruction = decode_instruction(code);
    if (!instruction) return {};
    const std::string_view rest = code.substr(1, instruction->length - 1);  // the first byte may be a breakpoint
    return thread_.read_bytes(address + 1, rest.size()) == rest ? code.substr(0, instruction->length) : "";
  }

  void plant(uint64_t address, Site& site) {
    const std::string_view instruction = instruction_at(address);
    if (instruction.empty() || static_cast<uint8_t>(instruction[0]) == kBreakpoint) return;
    site.original = instruction[0];
    site.is_planted = replace_byte(thread_, address, site.original, kBreakpoint);
  }

  void lift(uint64_t address, Site& site) {
    replace_byte(thread_, address, kBreakpoint, site.original);
    site.is_planted = false;
  }

  void end_rests() {
    auto& resting = progress_.resting;
    for (; !resting.empty() && resting.begin()->first <= world_.now(); resting.erase(resting.begin())) {
      const uint64_t address = resting.begin()->second;
      if (Site& site = sites_.at(address); !site.is_planted) plant(address, site);
    }
  }

  // Counts a hit, and returns whether its place is a chosen one.
  bool note(uint64_t address, Site& site, uint64_t rank) {
    ++progress_.hits;
    if (progress_.seen.insert(rank ^ address).second) site.credit += kCreditPerPlace;
    site.best_rank = std::min(site.best_rank, rank);
    progress_.chosen.try_emplace(rank, 0);
    if (progress_.chosen.size() > kChosenPlaces) progress_.chosen.erase(std::prev(progress_.chosen.end()));
    return progress_.chosen.contains(rank);
  }

  // Lets the thread execute the instruction of a site.
  void pass(Registers registers, Site& site) {
    const uint64_t address = registers.instruction();
    // Once a site has shown its places, a hit is useless while no stall may begin.
    const bool is_useless = site.has_rested && world_.now() < node_.quiet_until;
    if (is_useless || site.hits >= site.credit) {
      lift(address, site);
      site.hits = 0;
      site.has_rested = true;
      const Time until = std::max(node_.quiet_until, world_.now() + (is_useless ? 0 : kRest));
      if (progress_.chosen.contains(site.best_rank)) progress_.resting.emplace(until, address);
    } else if (registers.skip_prefix(site.original)) {
      thread_.set_registers(registers);
    } else {
      // A single step would double the cost. The breakpoint returns at the next hit of another site, or the next turn.
      lift(address, site);
      progress_.resting.emplace(world_.now(), address);
    }
  }

  // Plants a breakpoint on the instruction after an atomic one, and returns whether that was possible.
  bool stall_after(uint64_t address, const std::string& place) {
    if (node_.at_functions) return false;
    const uint64_t next = address + instruction_at(address).size();
    Site& site = sites_[next];
    if (site.is_planted || site.injection == node_.injection) return false;
    plant(next, site);
    if (site.is_planted) progress_.due = DueStall{next, place};
    return site.is_planted;
  }

  Time draw_length() { return thread_.timing.between(node_.longest / 2, node_.longest); }

  void stall(const std::string& place) {
    const Time length =
        program_.has_global_lock ? kUntilHandOver + thread_.timing.between(0, node_.longest_gap / 8) : draw_length();
    LockStall& record = node_.latest[node_.count++ % std::size(node_.latest)];
    record = {world_.now(), world_.now() + length, {}};
    place.copy(record.place, sizeof record.place - 1);
    node_.quiet_until = world_.now() + thread_.timing.between(kMillisecond, kMillisecond + node_.longest_gap);
    thread_.ready_at = record.end;
    thread_.ends_turn = true;
    thread_.stalled_at = record.start;
    thread_.hand_over = program_.has_global_lock ? Thread::HandOver::kExpected : Thread::HandOver::kNone;
  }

  void stall_again() {
    thread_.hand_over = Thread::HandOver::kNone;
    thread_.ready_at = world_.now() + draw_length();
    thread_.ends_turn = true;
    // A later stall may have taken over the record of the first.
    const auto record = std::ranges::find(node_.latest, thread_.stalled_at, &LockStall::start);
    if (record != std::end(node_.latest)) record->end = thread_.ready_at;
  }

  World& world_;
  Thread& thread_;
  LockStalls& node_;
  Program& program_;
  std::unordered_map<uint64_t, Site>& sites_;
  Progress& progress_;
};

}  // namespace

void prepare_breakpoints(World& world, Thread& thread) {
  Process& process = *thread.process;
  if (process.clock == nullptr || process.is_disk) return;
  const uint64_t injection = process.clock->lock_stalls.injection;
  if (injection == 0 || injection == process.loaded_during) return;
  if (!process.breakpoints) process.breakpoints = std::make_shared<Breakpoints>();
  Stalls(world, thread).prepare_turn();
}

void inherit_breakpoints(const Process& parent, Process& child, bool shares_memory) {
  if (&child == &parent) return;
  child.loaded_during = parent.loaded_during;
  if (!parent.breakpoints) return;
  child.breakpoints = shares_memory ? parent.breakpoints : std::make_shared<Breakpoints>(*parent.breakpoints);
}

// A new program has not loaded its libraries yet, and may check its own code as it starts, as FIPS modules do.
void forget_breakpoints(Process& process) {
  process.breakpoints.reset();
  process.loaded_during = process.clock != nullptr ? process.clock->lock_stalls.injection : 0;
}

bool hit_breakpoint(World& world, Thread& thread) {
  Breakpoints* breakpoints = thread.process->breakpoints.get();
  if (breakpoints == nullptr) return false;
  const Registers registers = thread.registers();
  const auto found = breakpoints->sites.find(registers.instruction());
  if (found == breakpoints->sites.end() || !found->second.is_planted) return false;
  Stalls(world, thread).on_hit(registers, found->second);
  return true;
}

void follow_lock_stall(Thread& thread) {
  if (thread.call.type->number == SYS_futex) {
    const bool is_wait = (thread.call.integer(arg::futex::kOperation) & FUTEX_CMD_MASK) != FUTEX_WAKE;
    if (is_wait && thread.hand_over == Thread::HandOver::kExpected) thread.hand_over = Thread::HandOver::kBegun;
  } else {
    thread.hand_over = Thread::HandOver::kNone;
  }
}

Time end_of_lock_stall(const Process& process) {
  if (process.clock == nullptr || process.clock->lock_stalls.count == 0) return 0;
  const LockStalls& node = process.clock->lock_stalls;
  return node.latest[(node.count - 1) % std::size(node.latest)].end;
}

}  // namespace gong
