// The names of the arguments of system calls, as indexes for `Call` and `Registers`: `call[arg::futex::kTimeout]`.
//
// Each list has the kernel's order, and may end early. Variants with the same order share a list, such as `poll` and
// `ppoll`, or the calls for users and for groups.
#pragma once

namespace gong::arg {

constexpr int kDescriptor = 0;  // of any call that acts on one descriptor

// clang-format off
// Clocks and timers
namespace adjtimex { constexpr int kState = 0; }
namespace alarm { constexpr int kSeconds = 0; }
namespace clock_adjtime { constexpr int kClock = 0, kState = 1; }
namespace clock_gettime { constexpr int kClock = 0, kTime = 1; }
namespace clock_nanosleep { constexpr int kClock = 0, kFlags = 1, kTime = 2, kRemaining = 3; }
namespace getitimer { constexpr int kTimer = 0, kSetting = 1; }
namespace gettimeofday { constexpr int kTime = 0, kZone = 1; }
namespace nanosleep { constexpr int kTime = 0, kRemaining = 1; }
namespace setitimer { constexpr int kTimer = 0, kSetting = 1, kOldSetting = 2; }
namespace time { constexpr int kTime = 0; }
namespace timer_create { constexpr int kClock = 0, kEvent = 1, kTimer = 2; }
namespace timer_delete { constexpr int kTimer = 0; }
namespace timer_gettime { constexpr int kTimer = 0, kSetting = 1; }
namespace timer_settime { constexpr int kTimer = 0, kFlags = 1, kSetting = 2, kOldSetting = 3; }

// Waits
namespace epoll_wait { constexpr int kDescriptor = 0, kEvents = 1, kCount = 2, kTimeout = 3; }
namespace futex { constexpr int kWord = 0, kOperation = 1, kValue = 2, kTimeout = 3, kSecondWord = 4, kBits = 5; }
// futex with an operation that wakes or requeues:
namespace futex_requeue {
  constexpr int kWord = 0, kOperation = 1, kCount = 2, kSecondCount = 3, kSecondWord = 4, kExpected = 5;
}
namespace poll { constexpr int kEntries = 0, kCount = 1, kTimeout = 2; }
namespace rt_sigtimedwait { constexpr int kSignals = 0, kInfo = 1, kTimeout = 2; }
namespace select { constexpr int kCount = 0, kReadSet = 1, kWriteSet = 2, kExceptSet = 3, kTimeout = 4; }
namespace semtimedop { constexpr int kId = 0, kOperations = 1, kCount = 2, kTimeout = 3; }
namespace wait4 { constexpr int kId = 0, kStatus = 1, kFlags = 2, kUsage = 3; }
namespace waitid { constexpr int kIdType = 0, kId = 1, kInfo = 2, kFlags = 3, kUsage = 4; }

// Files
namespace chown { constexpr int kPath = 0, kUser = 1, kGroup = 2; }
namespace faccessat { constexpr int kDirectory = 0, kPath = 1, kMode = 2; }
namespace fchownat { constexpr int kDirectory = 0, kPath = 1, kUser = 2, kGroup = 3; }
namespace fcntl { constexpr int kDescriptor = 0, kCommand = 1, kArgument = 2; }
namespace fsopen { constexpr int kType = 0; }
namespace getdents { constexpr int kDescriptor = 0, kBuffer = 1, kSize = 2; }
namespace inotify_add_watch { constexpr int kDescriptor = 0, kPath = 1, kMask = 2; }
namespace inotify_init1 { constexpr int kFlags = 0; }
namespace inotify_rm_watch { constexpr int kDescriptor = 0, kWatch = 1; }
namespace ioctl { constexpr int kDescriptor = 0, kRequest = 1, kArgument = 2; }
namespace mount { constexpr int kSource = 0, kTarget = 1, kType = 2, kFlags = 3, kOptions = 4; }
namespace newfstatat { constexpr int kDirectory = 0, kPath = 1, kStatus = 2, kFlags = 3; }
namespace openat { constexpr int kDirectory = 0, kPath = 1, kFlags = 2, kMode = 3; }
namespace openat2 { constexpr int kDirectory = 0, kPath = 1, kHow = 2; }
// read, write and their variants with offsets and vectors:
namespace read_write { constexpr int kDescriptor = 0, kBuffer = 1, kCount = 2, kOffset = 3; }
namespace renameat2 { constexpr int kOldDirectory = 0, kOldPath = 1, kNewDirectory = 2, kNewPath = 3, kFlags = 4; }
namespace sendfile { constexpr int kTarget = 0, kSource = 1; }
namespace setxattr { constexpr int kPath = 0, kName = 1; }
namespace stat { constexpr int kPath = 0, kStatus = 1; }  // also statfs
namespace statx { constexpr int kDirectory = 0, kPath = 1, kFlags = 2, kMask = 3, kStatus = 4; }

// Sockets
namespace connect { constexpr int kDescriptor = 0, kAddress = 1, kAddressSize = 2; }  // also bind
namespace getpeername { constexpr int kDescriptor = 0, kAddress = 1, kAddressSize = 2; }
// recvmmsg and sendmmsg:
namespace mmsg { constexpr int kDescriptor = 0, kMessages = 1, kCount = 2, kFlags = 3, kTimeout = 4; }
namespace sendmsg { constexpr int kDescriptor = 0, kMessage = 1, kFlags = 2; }  // also recvmsg
// sendto and recvfrom:
namespace sendto { constexpr int kDescriptor = 0, kBuffer = 1, kSize = 2, kFlags = 3, kAddress = 4, kAddressSize = 5; }
namespace socket { constexpr int kFamily = 0, kType = 1, kProtocol = 2; }
// getsockopt and setsockopt:
namespace sockopt { constexpr int kDescriptor = 0, kLevel = 1, kOption = 2, kValue = 3, kSize = 4; }

// Processes and their memory
namespace exit_group { constexpr int kStatus = 0; }
namespace kill { constexpr int kProcess = 0, kSignal = 1; }
// mmap and munmap:
namespace mmap { constexpr int kAddress = 0, kSize = 1, kProtection = 2, kFlags = 3, kDescriptor = 4, kOffset = 5; }
namespace prctl { constexpr int kOperation = 0, kFirst = 1, kSecond = 2; }
// prctl with the supervisor's own operation kClientStalls:
namespace client_stalls { constexpr int kCommand = 1, kIsClient = 2, kOneIn = 2, kLongestMs = 3, kAreLong = 4; }
namespace rt_sigaction { constexpr int kSignal = 0, kAction = 1, kOldAction = 2, kMaskSize = 3; }
namespace semctl { constexpr int kId = 0, kSemaphore = 1, kCommand = 2, kStatus = 3; }
namespace shmctl { constexpr int kId = 0, kCommand = 1, kStatus = 2; }  // also msgctl
namespace shmget { constexpr int kKey = 0; }  // also msgget and semget
namespace tgkill { constexpr int kProcess = 0, kThread = 1, kSignal = 2; }
namespace clone { constexpr int kFlags = 0; }
namespace dup { constexpr int kNew = 1; }
namespace unshare { constexpr int kFlags = 0; }

// Users
namespace capabilities { constexpr int kHeader = 0, kSets = 1; }  // capget and capset
namespace groups { constexpr int kCount = 0, kGroups = 1; }  // getgroups and setgroups
namespace resuid { constexpr int kReal = 0, kEffective = 1, kSaved = 2; }  // getresuid, setresuid and setreuid
namespace setuid { constexpr int kId = 0; }

// The machine
namespace getcpu { constexpr int kProcessor = 0, kNode = 1; }
namespace getrandom { constexpr int kBuffer = 0, kSize = 1; }
namespace getrusage { constexpr int kWho = 0, kUsage = 1; }
namespace sched_getaffinity { constexpr int kThread = 0, kSize = 1, kMask = 2; }
namespace sysinfo { constexpr int kInfo = 0; }
namespace times { constexpr int kUsage = 0; }
// clang-format on

}  // namespace gong::arg
