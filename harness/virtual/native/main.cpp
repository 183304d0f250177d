// Runs a command and all its descendants deterministically, in virtual time. See docs/internals/virtual-time.md.
//
//     gong-supervisor [--OPTION=VALUE]... -- COMMAND...
//
//     --seed=N          decides the schedule and all random bytes
//     --date=N          the wall clock at the start, in seconds since 1970; the default is the next midnight in UTC
//     --report=FILE     receives a JSON object with the digest, the command's exit status and any problem
//     --trace=FILE      receives the trace, with which a later run can be compared
//     --compare=FILE    the trace of an earlier run
//     --log=FILE        receives a line for each call at which a thread stops
//     --directory=PATH  a directory that the command sees as --mount-point, which must be in /dev/shm
//     --patience=N      the seconds of real time for which one thread may keep the others from running
//     --branches=LIST   pairs TIME:SEED, with commas; from that monotonic time in nanoseconds, that seed decides
//     --stop-at=TIME    kills all processes at that time, except those that serve file systems, and waits for these
//     --save=FD         runs the command only until it stops itself, and writes a snapshot of it to this descriptor
//     --restore=FD      continues the same command from that snapshot
//     --listings=FILE   receives the entries of the machine's directories that the command lists
//     --relist=FILE     the listings of an earlier run, which the command sees again
//     --used=FILE       receives the paths that the command names; see `note_use`
//     --test=FILE       the test, next to which the command does not see any new file
//     --real-time       runs the command in the same namespaces, but in real time; see namespaces/real_time.hpp
//
//     gong-supervisor --create-hub=PLAN     creates the namespaces of containers within such a run; see network/hub.hpp
//
// The exit status is that of the command, or 125 if the supervisor had to end the run.
#include <sys/wait.h>

#include <cinttypes>
#include <cstdio>
#include <ctime>

#include "namespaces/real_time.hpp"
#include "network/hub.hpp"
#include "processes/snapshot.hpp"
#include "processes/usage.hpp"
#include "world.hpp"

namespace gong {
namespace {

constexpr int kRefused = 125;

std::string quoted(std::string_view text) {
  std::string result = "\"";
  for (const unsigned char letter : text) {
    char escaped[8];
    std::snprintf(escaped, sizeof escaped, "\\u%04x", letter);
    result += letter < ' ' || letter == '"' || letter == '\\' ? std::string(escaped) : std::string(1, letter);
  }
  return result + "\"";
}

// Collects the members of a JSON object or array.
struct Members {
  std::string text;
  void add(const std::string& value) { text += (text.empty() ? "" : ", ") + value; }
  void add(std::string_view name, const std::string& value) { add(quoted(name) + ": " + value); }
  std::string object() const { return "{" + text + "}"; }
  std::string array() const { return "[" + text + "]"; }
};

std::string describe_run(const World& world, const std::string& problem, int status) {
  Members report, programs, ports, calls;
  char digest[17];
  std::snprintf(digest, sizeof digest, "%016" PRIx64, world.trace.digest());
  report.add("digest", quoted(digest));
  report.add("status", std::to_string(status));
  report.add("steps", std::to_string(world.trace.steps()));
  report.add("stops", std::to_string(world.stops));
  report.add("uncompiled_bytes", std::to_string(world.files.uncompiled_bytes));
  report.add("elapsed_ns", std::to_string(world.now() - kStart));
  if (!problem.empty()) report.add("problem", quoted(problem));
  if (world.is_hung) report.add("is_hung", "true");
  if (const auto& difference = world.trace.difference()) {
    Members place;
    place.add("step", std::to_string(difference->step));
    place.add("elapsed_ns", std::to_string(difference->time - kStart));
    place.add("process", quoted(difference->process));
    place.add("call", quoted(difference->call));
    report.add("difference", place.object());
  }
  for (const std::string& path : world.programs) programs.add(quoted(path));
  for (const auto& [port, caller] : world.network.ports_called) {
    if (!world.network.ports_bound.contains(port)) ports.add(std::to_string(port), quoted(caller));
  }
  for (const auto& [name, count] : world.call_counts) calls.add(name, std::to_string(count));
  Members preempted;
  for (const std::string& process : world.preempted) preempted.add(quoted(process));
  report.add("preempted", preempted.array());
  if (world.first_spin != kNever) {
    Members spin;
    spin.add("node", quoted(world.longest_spin.node));
    spin.add("began", std::to_string(world.longest_spin.began));
    spin.add("length_ns", std::to_string(world.longest_spin.length));
    spin.add("first_began", std::to_string(world.first_spin));
    report.add("spin", spin.object());
  }
  report.add("traps_cpuid", world.traps.cpuid ? "true" : "false");
  report.add("traps_counter", world.traps.counter ? "true" : "false");
  report.add("programs", programs.array());
  report.add("unanswered_ports", ports.object());
  report.add("calls", calls.object());
  const CpuUsage usage = cpu_usage();
  Members nodes, others, parents;
  for (const std::string& process : usage.parents) parents.add(quoted(process));
  report.add("parents", parents.array());
  for (const auto& [process, time] : usage.nodes) nodes.add(process, std::to_string(time));
  for (const auto& [process, time] : usage.others) others.add(process, std::to_string(time));
  report.add("nodes_cpu_ns", nodes.object());
  report.add("others_cpu_ns", others.object());
  report.add("marked_cpu_ns", std::to_string(usage.marked));
  return report.object() + "\n";
}

Descriptor create(const std::string& path) {
  if (path.empty()) return Descriptor();
  return Descriptor(check(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666), "create " + path));
}

// Reads the options, and returns the command.
char** parse(char** words, std::map<std::string, std::string>& options) {
  for (; *words != nullptr; ++words) {
    const std::string_view word = *words;
    if (word == "--" && words[1] != nullptr) return words + 1;
    const auto option = options.find(std::string(word.substr(0, word.find('='))));
    if (option == options.end()) break;
    option->second = word.substr(word.find('=') + 1);
  }
  throw Refusal{"usage: gong-supervisor [--OPTION=VALUE]... -- COMMAND..."};
}

// A certificate that was made today is valid at this time, and all runs of one day agree on it.
std::string next_midnight() {
  constexpr time_t kDay = 24 * 60 * 60;
  return std::to_string((std::time(nullptr) / kDay + 1) * kDay);
}

int exit_status_of(int status) { return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status); }

int supervise(char** words) {
  constexpr std::string_view kCreateHub = "--create-hub=";
  if (*words != nullptr && std::string_view(*words).starts_with(kCreateHub)) {
    if (getenv("GONG_SANDBOX") == nullptr) throw Refusal{"--create-hub would change the network of this machine"};
    create_hub(*words + kCreateHub.size());
    return 0;
  }
  World world;
  Descriptor report;
  std::string problem;
  int status = kRefused;
  try {
    std::map<std::string, std::string> options{{"--seed", "0"}, {"--date", next_midnight()}, {"--patience", "20"}};
    for (const char* name : {"--report", "--trace", "--compare", "--log", "--directory", "--mount-point", "--branches",
                             "--stop-at", "--listings", "--relist", "--test", "--used"}) {
      options[name] = "";
    }
    options["--real-time"] = options["--save"] = options["--restore"] = "";
    char** command = parse(words, options);
    report = create(options["--report"]);
    world.seed = std::strtoull(options["--seed"].c_str(), nullptr, 10);
    world.epoch = std::atoll(options["--date"].c_str()) * kSecond;
    world.patience = std::atoi(options["--patience"].c_str()) * kSecond;
    for (const std::string& branch : split(options["--branches"] + ",", ',')) {
      uint64_t time, seed;
      if (std::sscanf(branch.c_str(), "%" SCNu64 ":%" SCNu64, &time, &seed) == 2) world.branches[time] = seed;
    }
    if (!options["--stop-at"].empty()) world.stop_at = std::atoll(options["--stop-at"].c_str());
    if (!options["--compare"].empty()) world.trace.compare_with(read_file(options["--compare"]));
    world.trace.write_to(create(options["--trace"]));
    world.trace.log_to(create(options["--log"]));
    world.files.used_file = create(options["--used"]);
    keep_listings(world.files, create(options["--listings"]), read_file(options["--relist"]), options["--test"]);

    const bool is_real_time = !options["--real-time"].empty();
    enter_sandbox(options["--directory"], options["--mount-point"], is_real_time);
    if (is_real_time) return exit_status_of(run_in_real_time(command));
    show_one_processor();
    note_first_files(world, options["--mount-point"]);
    create_vdso(world);
    start_root(world, command);
    start_watchdog();
    start_sampling(world);
    trap_own_instructions();
    if (!options["--save"].empty()) save_root(world, std::atoi(options["--save"].c_str()));
    if (!options["--restore"].empty()) restore_root(world, std::atoi(options["--restore"].c_str()));
    run_until_root_exits(world);
    world.trace.flush();
    status = exit_status_of(*world.root_status);
  } catch (const Refusal& refusal) {
    problem = refusal.message;
  }
  if (report) {
    write_all(report, describe_run(world, problem, status), "the report");
  } else if (!problem.empty()) {
    std::fprintf(stderr, "%s\n", problem.c_str());
  }
  return status;
}

}  // namespace
}  // namespace gong

int main(int, char** words) {
  try {
    _exit(gong::supervise(words + 1));
  } catch (const gong::Refusal& refusal) {
    std::fprintf(stderr, "%s\n", refusal.message.c_str());
    _exit(gong::kRefused);
  }
}
