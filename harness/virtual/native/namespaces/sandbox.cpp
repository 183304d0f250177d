// The namespaces of a run. They make process IDs, ports and paths the same in every run, and when the supervisor ends
// for any reason, the kernel kills everything in its PID namespace.
#include <linux/capability.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <cstdio>
#include <cstdlib>

#include "world.hpp"

namespace gong {
namespace {

constexpr int kNamespaces = CLONE_NEWPID | CLONE_NEWNET | CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWUTS;

// Root needs no user namespace, and keeps the ability to start a server as another user.
void create_namespaces(bool is_real_time) {
  if (unshare(kNamespaces) == 0) return;
  const std::string user = std::to_string(geteuid()), group = std::to_string(getegid());
  if (unshare(CLONE_NEWUSER | kNamespaces) < 0) throw forbidden("create namespaces");
  try {
    write_file("/proc/self/setgroups", "deny");
    write_file("/proc/self/uid_map", user + " " + user + " 1");
    write_file("/proc/self/gid_map", group + " " + group + " 1");
  } catch (const Refusal&) {
    throw forbidden("use a user namespace");
  }
  // `fusermount3` cannot become root here. It can mount if programs inherit this right within the namespace.
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct sets[2];
  syscall(SYS_capget, &header, sets);
  std::vector<int> inherited{CAP_SYS_ADMIN};
  if (is_real_time) inherited = {CAP_SYS_ADMIN, CAP_NET_ADMIN, CAP_NET_RAW};  // gong then runs the hub itself
  sets[0].inheritable = 0;
  for (const int right : inherited) {
    sets[0].inheritable |= 1 << right;
    if (syscall(SYS_capset, &header, sets) < 0 || prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, right, 0, 0) < 0) {
      throw forbidden("use a user namespace");
    }
  }
}

// Passes the signals that end a run on to the supervisor, and exits as it does. The supervisor cannot notice that it
// has itself touched a file system of the run, for example through a thread's memory, so this process watches for that.
[[noreturn]] void stand_by(pid_t supervisor, const Descriptor& directory) {
  static pid_t target;
  target = supervisor;
  struct sigaction action{};
  action.sa_handler = [](int signal) { kill(target, signal == SIGALRM ? 0 : signal); };
  for (int signal : {SIGINT, SIGTERM, SIGHUP, SIGALRM}) sigaction(signal, &action, nullptr);
  constexpr int kStuckSeconds = 60;
  int status = 0;
  for (int stuck = 0; alarm(1), waitpid(supervisor, &status, 0) < 0 && errno == EINTR;) {
    const std::string state = read_file("/proc/1/status"), function = read_file("/proc/1/wchan");
    stuck = state.find("(disk sleep)") != std::string::npos || function == "request_wait_answer" ? stuck + 1 : 0;
    if (stuck == kStuckSeconds) {
      std::fprintf(stderr, "the supervisor waits for a file system that cannot respond (%s)\n", function.c_str());
      kill(supervisor, SIGKILL);
    }
  }
  remove_temporary_files(directory);
  _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

void mount_file_systems(Descriptor directory, const std::string& mount_point) {
  if (mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) < 0) throw forbidden("mount /proc");
  check(mount("tmpfs", "/dev/shm", "tmpfs", MS_NOSUID | MS_NODEV, "mode=1777"), "mount /dev/shm");
  mount("tmpfs", "/sys/fs/cgroup", "tmpfs", MS_RDONLY, nullptr);  // hides the live statistics, if there are any
  mount("devpts", "/dev/pts", "devpts", MS_NOSUID | MS_NOEXEC, "ptmxmode=666");  // numbers the terminals from 0
  if (directory) {
    check(mkdir(mount_point.c_str(), 0755), "create " + mount_point);
    check(mount(path_of(directory).c_str(), mount_point.c_str(), nullptr, MS_BIND | MS_REC, nullptr),
          "mount the run directory");
  }
  isolate_temporary_files(std::move(directory), mount_point);
}

// LeakSanitizer traces its own process, and fails it if there already is a tracer. AddressSanitizer reads this variable
// after its own.
void turn_off_leak_checks() {
  const char* given = std::getenv("LSAN_OPTIONS");
  setenv("LSAN_OPTIONS", ((given ? std::string(given) + ":" : "") + "detect_leaks=0").c_str(), 1);
}

// A stop is several times cheaper if the thread and the supervisor share a core. The kernel then also handles the
// packets of the loopback interface in the order in which they were sent.
// The returned socket has an abstract name that reserves a place on the core, so that parallel runs spread evenly.
Descriptor stay_on_one_core() {
  constexpr int kPlacesPerCore = 8;
  cpu_set_t cores;
  check(sched_getaffinity(0, sizeof cores, &cores), "find its cores");
  Descriptor claim(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  int chosen = check(sched_getcpu(), "find its core");
  for (int offset = 0; offset < kPlacesPerCore * CPU_SETSIZE; ++offset) {
    const int core = (chosen + offset) % CPU_SETSIZE;
    sockaddr_un name{AF_UNIX, {}};
    std::snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "gong-core-%d-%d", core, offset / CPU_SETSIZE);
    if (!CPU_ISSET(core, &cores) || bind(*claim, reinterpret_cast<sockaddr*>(&name), sizeof name) < 0) continue;
    chosen = core;
    break;
  }
  CPU_ZERO(&cores);
  CPU_SET(chosen, &cores);
  check(sched_setaffinity(0, sizeof cores, &cores), "stay on one core");
  // With this policy, a thread that is woken does not preempt its waker, which is about to sleep anyway.
  const sched_param no_priority{};
  sched_setscheduler(0, SCHED_BATCH, &no_priority);
  return claim;
}

}  // namespace

Refusal forbidden(const std::string& what) {
  return {"this machine does not let gong " + what + " (" + std::strerror(errno) +
          "). In a container, pass `--cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add SYS_PTRACE --security-opt "
          "seccomp=unconfined --security-opt apparmor=unconfined`; on Ubuntu 24.04, run `sysctl "
          "kernel.apparmor_restrict_unprivileged_userns=0`; see docs/running/ci.md"};
}

void enter_sandbox(const std::string& directory, const std::string& mount_point, bool is_real_time) {
  const pid_t caller = getppid();
  const Descriptor core = is_real_time ? Descriptor() : stay_on_one_core();
  const auto open_directory = [&] {
    return Descriptor(directory.empty() ? -1 : check(open(directory.c_str(), O_PATH | O_CLOEXEC), "open " + directory));
  };
  Descriptor outside = open_directory();  // the run may make its own mounts read-only
  create_namespaces(is_real_time);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != caller) _exit(1);
  if (mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) < 0) throw forbidden("mount file systems");
  if (const pid_t supervisor = check(fork(), "start a process")) stand_by(supervisor, outside);
  outside = Descriptor();
  prctl(PR_SET_PDEATHSIG, SIGKILL);

  mount_file_systems(open_directory(), mount_point);
  turn_off_leak_checks();
  check(sethostname("localhost", std::strlen("localhost")), "set the host name");
  if (!is_real_time) use_long_tcp_timeouts();
  configure_network();
  rlimit descriptors;  // the supervisor holds a copy of each descriptor for which a thread waits
  getrlimit(RLIMIT_NOFILE, &descriptors);
  descriptors.rlim_cur = descriptors.rlim_max;
  setrlimit(RLIMIT_NOFILE, &descriptors);
}

}  // namespace gong
