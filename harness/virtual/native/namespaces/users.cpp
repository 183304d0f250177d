// Pretended users.
//
// An ordinary user can give a container only one user ID, but entry points start as root, change the owners of files
// and drop to another user. After `prctl(kPretendRoot)`, the supervisor therefore keeps the credentials of a thread and
// its descendants, by the kernel's rules. The kernel still sees the one real user, so it enforces no permissions.
#include <linux/capability.h>
#include <linux/securebits.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/xattr.h>

#include <algorithm>
#include <cinttypes>
#include <climits>
#include <cstdio>

#include "calls.hpp"

namespace gong {
namespace {

using Ids = Credentials::Ids;

constexpr int kPretendRoot = 0x676f6e67;  // "gong"
// Holds "UID:GID" on the files of an image that an ordinary user has unpacked.
constexpr char kOwnerAttribute[] = "user.gong.owner";

// Makes a handler from a function that emulates a call for a pretended user.
template <long (*kEmulate)(const Thread&, Credentials&)>
Action if_pretended(World&, Thread& thread) {
  return thread.pretended ? respond(kEmulate(thread, *thread.pretended)) : proceed();
}

// These return the IDs after a call, or nothing if the call is not permitted.
using IdRule = std::optional<Ids>(const Call& call, Ids ids, bool is_privileged);

std::optional<Ids> set_one(const Call& call, Ids ids, bool is_privileged) {
  const unsigned id = call[arg::setuid::kId];
  if (id == kUnchangedId || !(is_privileged || id == ids.real || id == ids.saved)) return std::nullopt;
  return is_privileged ? Ids{id, id, id, id} : Ids{ids.real, id, ids.saved, id};
}

unsigned given_or(unsigned id, unsigned current) { return id == kUnchangedId ? current : id; }

std::optional<Ids> set_two(const Call& call, Ids ids, bool is_privileged) {
  const unsigned real = given_or(call[arg::resuid::kReal], ids.real),
                 effective = given_or(call[arg::resuid::kEffective], ids.effective);
  if (!is_privileged && ((real != ids.real && real != ids.effective) || !ids.contains(effective))) return std::nullopt;
  const bool saves =
      call.integer(arg::resuid::kReal) != -1 || given_or(call[arg::resuid::kEffective], ids.real) != ids.real;
  return Ids{real, effective, saves ? effective : ids.saved, effective};
}

std::optional<Ids> set_three(const Call& call, Ids ids, bool is_privileged) {
  const unsigned real = given_or(call[arg::resuid::kReal], ids.real),
                 effective = given_or(call[arg::resuid::kEffective], ids.effective);
  const unsigned saved = given_or(call[arg::resuid::kSaved], ids.saved);
  if (!is_privileged && !(ids.contains(real) && ids.contains(effective) && ids.contains(saved))) return std::nullopt;
  return Ids{real, effective, saved, effective};
}

template <IdRule* kRule>
long set_user(const Thread& thread, Credentials& own) {
  const std::optional<Ids> ids = kRule(thread.call, own.user, own.can(CAP_SETUID));
  if (!ids) return -EPERM;
  const Ids old = std::exchange(own.user, *ids);
  if (own.secure_bits & SECBIT_NO_SETUID_FIXUP) return 0;
  if (old.contains(0) && !ids->contains(0)) {
    if (!(own.secure_bits & SECBIT_KEEP_CAPS)) own.permitted = own.effective = 0;
    own.ambient = 0;
  }
  if (old.effective == 0 && ids->effective != 0) own.effective = 0;
  if (old.effective != 0 && ids->effective == 0) own.effective = own.permitted;
  return 0;
}

template <IdRule* kRule>
long set_group(const Thread& thread, Credentials& own) {
  const std::optional<Ids> ids = kRule(thread.call, own.group, own.can(CAP_SETGID));
  if (!ids) return -EPERM;
  own.group = *ids;
  return 0;
}

template <Ids Credentials::* kIds, int kCapability>
long set_id_for_files(const Thread& thread, Credentials& own) {
  Ids& ids = own.*kIds;
  const unsigned old = ids.for_files, id = given_or(thread.call[arg::setuid::kId], old);
  if (own.can(kCapability) || ids.contains(id)) ids.for_files = id;
  return old;
}

template <Ids Credentials::* kIds, unsigned Ids::* kId>
long get_one(const Thread&, Credentials& own) {
  return own.*kIds.*kId;
}

template <Ids Credentials::* kIds>
long get_three(const Thread& thread, Credentials& own) {
  const Call& call = thread.call;
  const Ids& ids = own.*kIds;
  return std::min({thread.write(call[arg::resuid::kReal], ids.real),
                   thread.write(call[arg::resuid::kEffective], ids.effective),
                   thread.write(call[arg::resuid::kSaved], ids.saved)});
}

long set_groups(const Thread& thread, Credentials& own) {
  const unsigned count = thread.call[arg::groups::kCount];
  if (!own.can(CAP_SETGID)) return -EPERM;
  if (count > NGROUPS_MAX) return -EINVAL;
  const std::string bytes = thread.read_bytes(thread.call[arg::groups::kGroups], count * sizeof(gid_t));
  if (bytes.size() < count * sizeof(gid_t)) return -EFAULT;
  own.groups.resize(count);
  std::ranges::copy(bytes, reinterpret_cast<char*>(own.groups.data()));
  std::ranges::sort(own.groups);
  return 0;
}

long get_groups(const Thread& thread, Credentials& own) {
  const long room = thread.call.integer(arg::groups::kCount), count = own.groups.size();
  if (room == 0) return count;
  if (room < count) return -EINVAL;
  const std::string_view bytes(reinterpret_cast<const char*>(own.groups.data()), count * sizeof(gid_t));
  return thread.write_bytes(thread.call[arg::groups::kGroups], bytes) ? count : -EFAULT;
}

// Returns how many words of 32 capabilities the caller of `capget` or `capset` uses, or 0 for an unknown version.
int capability_words(const Thread& thread) {
  switch (thread.read<uint32_t>(thread.call[arg::capabilities::kHeader]).value_or(0)) {
    case _LINUX_CAPABILITY_VERSION_1: return 1;
    case _LINUX_CAPABILITY_VERSION_2:
    case _LINUX_CAPABILITY_VERSION_3: return 2;
    default: return 0;
  }
}

Action on_capget(World& world, Thread& thread) {
  const auto header = thread.read<__user_cap_header_struct>(thread.call[arg::capabilities::kHeader]);
  const Thread* target = header && header->pid != 0 ? thread_known_to(world, thread, header->pid) : &thread;
  const int words = capability_words(thread);
  if (target == nullptr || !target->pretended || words == 0 || thread.call[arg::capabilities::kSets] == 0)
    return proceed();
  const Credentials& shown = *target->pretended;
  for (int word = 0; word < words; ++word) {
    const auto part = [word](uint64_t set) { return static_cast<uint32_t>(set >> 32 * word); };
    const __user_cap_data_struct sets{part(shown.effective), part(shown.permitted), part(shown.inheritable)};
    if (thread.write(thread.call[arg::capabilities::kSets] + word * sizeof sets, sets) < 0) return respond(-EFAULT);
  }
  return respond(0);
}

long set_capabilities(const Thread& thread, Credentials& own) {
  const int words = capability_words(thread);
  if (words == 0) return -EINVAL;
  uint64_t effective = 0, permitted = 0, inheritable = 0;
  for (int word = 0; word < words; ++word) {
    const auto sets = thread.read<__user_cap_data_struct>(thread.call[arg::capabilities::kSets] +
                                                          word * sizeof(__user_cap_data_struct));
    if (!sets) return -EFAULT;
    effective |= uint64_t{sets->effective} << 32 * word;
    permitted |= uint64_t{sets->permitted} << 32 * word;
    inheritable |= uint64_t{sets->inheritable} << 32 * word;
  }
  const uint64_t may_inherit = own.inheritable | (own.bounding & (own.can(CAP_SETPCAP) ? ~0ULL : own.permitted));
  if ((permitted & ~own.permitted) || (effective & ~permitted) || (inheritable & ~may_inherit)) return -EPERM;
  own.effective = effective, own.permitted = permitted, own.inheritable = inheritable;
  own.ambient &= permitted & inheritable;
  return 0;
}

// Returns the bit of a capability, or 0 if the kernel does not know it.
uint64_t capability_bit(uint64_t capability) {
  return prctl(PR_CAPBSET_READ, capability) < 0 ? 0 : uint64_t{1} << capability;
}

long control_ambient_set(Credentials& own, uint64_t command, uint64_t capability) {
  const uint64_t bit = capability_bit(capability);
  if (bit == 0) return -EINVAL;
  switch (command) {
    case PR_CAP_AMBIENT_IS_SET: return (own.ambient & bit) != 0;
    case PR_CAP_AMBIENT_CLEAR_ALL: own.ambient = 0; return 0;
    case PR_CAP_AMBIENT_LOWER: own.ambient &= ~bit; return 0;
    case PR_CAP_AMBIENT_RAISE:
      if (!(own.permitted & own.inheritable & bit)) return -EPERM;
      own.ambient |= bit;
      return 0;
    default: return -EINVAL;
  }
}

long control_capabilities(const Thread& thread, Credentials& own) {
  const uint64_t argument = thread.call[arg::prctl::kFirst];
  switch (thread.call.integer(arg::prctl::kOperation)) {
    case PR_GET_KEEPCAPS: return (own.secure_bits & SECBIT_KEEP_CAPS) != 0;
    case PR_SET_KEEPCAPS:
      own.secure_bits = (own.secure_bits & ~SECBIT_KEEP_CAPS) | (argument != 0 ? SECBIT_KEEP_CAPS : 0);
      return 0;
    case PR_GET_SECUREBITS: return own.secure_bits;
    case PR_SET_SECUREBITS:
      if (!own.can(CAP_SETPCAP)) return -EPERM;
      own.secure_bits = argument;
      return 0;
    case PR_CAPBSET_READ: return capability_bit(argument) ? (own.bounding & capability_bit(argument)) != 0 : -EINVAL;
    case PR_CAPBSET_DROP:
      if (!own.can(CAP_SETPCAP)) return -EPERM;
      own.bounding &= ~capability_bit(argument);
      return capability_bit(argument) ? 0 : -EINVAL;
    default: return control_ambient_set(own, argument, thread.call[arg::prctl::kSecond]);
  }
}

Action on_prctl(World& world, Thread& thread) {
  const int operation = thread.call.integer(arg::prctl::kOperation);
  if (operation == kClientStalls) return control_client_stalls(world, thread);
  if (operation != kPretendRoot) return if_pretended<control_capabilities>(world, thread);
  if (thread.pretended) return respond(-EPERM);
  Credentials& root = thread.pretended.emplace();
  const std::string status = thread.proc("status");
  std::sscanf(status.c_str() + status.find("\nCapBnd:"), " CapBnd: %" SCNx64, &root.bounding);
  root.effective = root.permitted = root.bounding;
  return respond(0);
}

// Only regular files and directories can have this attribute.
std::optional<Owner> owner_in_image(Files& files, const Thread& thread, const FileStatus& file) {
  if (file.type() != S_IFREG && file.type() != S_IFDIR) return std::nullopt;
  const Descriptor place = open_named_file(files, thread, thread.call.names[0]);
  char text[32] = "";
  Owner owner;
  if (getxattr(path_of(place).c_str(), kOwnerAttribute, text, sizeof text - 1) < 0) return std::nullopt;
  return std::sscanf(text, "%u:%u", &owner.user, &owner.group) == 2 ? std::optional(owner) : std::nullopt;
}

bool may_give_away(const Credentials& own, Owner from, Owner to) {
  if (own.can(CAP_CHOWN)) return true;
  const bool is_member = to.group == own.group.for_files || std::ranges::count(own.groups, to.group) > 0;
  return from.user == own.user.for_files && to.user == from.user && (to.group == from.group || is_member);
}

std::string ids_in_status(const Ids& ids) {
  std::string text;
  for (unsigned id : {ids.real, ids.effective, ids.saved, ids.for_files}) text += "\t" + std::to_string(id);
  return text;
}

std::string set_in_status(uint64_t capabilities) {
  char text[18];
  std::snprintf(text, sizeof text, "\t%016" PRIx64, capabilities);
  return text;
}

}  // namespace

std::vector<CallType> user_calls() {
  constexpr auto kUser = &Credentials::user, kGroup = &Credentials::group;
#define USER_CALL(name, ...) CALL(name, if_pretended<__VA_ARGS__>, Cost::kFree)
  return {
      USER_CALL(setuid, set_user<set_one>),
      USER_CALL(setreuid, set_user<set_two>),
      USER_CALL(setresuid, set_user<set_three>),
      USER_CALL(setfsuid, set_id_for_files<kUser, CAP_SETUID>),
      USER_CALL(setgid, set_group<set_one>),
      USER_CALL(setregid, set_group<set_two>),
      USER_CALL(setresgid, set_group<set_three>),
      USER_CALL(setfsgid, set_id_for_files<kGroup, CAP_SETGID>),
      USER_CALL(setgroups, set_groups),
      USER_CALL(getuid, get_one<kUser, &Ids::real>),
      USER_CALL(geteuid, get_one<kUser, &Ids::effective>),
      USER_CALL(getresuid, get_three<kUser>),
      USER_CALL(getgid, get_one<kGroup, &Ids::real>),
      USER_CALL(getegid, get_one<kGroup, &Ids::effective>),
      USER_CALL(getresgid, get_three<kGroup>),
      USER_CALL(getgroups, get_groups),
      USER_CALL(capset, set_capabilities),
      CALL(capget, on_capget, Cost::kFree),
      CALL(prctl, on_prctl, Cost::kFree,
           {kPretendRoot, kClientStalls, PR_GET_KEEPCAPS, PR_SET_KEEPCAPS, PR_GET_SECUREBITS, PR_SET_SECUREBITS,
            PR_CAPBSET_READ, PR_CAPBSET_DROP, PR_CAP_AMBIENT},
           0),
  };
#undef USER_CALL
}

// Programs of a run gain no privileges from their files.
void renew_credentials(Credentials& own) {
  const bool is_root_special = !(own.secure_bits & SECBIT_NOROOT);
  const bool is_root = is_root_special && (own.user.real == 0 || own.user.effective == 0);
  own.permitted = is_root ? own.permitted & (own.bounding | own.inheritable) : own.ambient;
  own.effective = is_root && own.user.effective == 0 ? own.permitted : own.ambient;
  own.secure_bits &= ~SECBIT_KEEP_CAPS;
  for (Ids* ids : {&own.user, &own.group}) ids->saved = ids->for_files = ids->effective;
}

// A file without a known owner belongs to the caller, which satisfies the programs that check their own files.
Owner pretended_owner(World& world, const Thread& thread, const FileStatus& file) {
  const Owner caller = thread.pretended->owner();
  if (file.is_on_disk) return caller;
  FileRecord* record = find_record(world.files, file);
  if (record != nullptr && record->owner) return *record->owner;
  static const uid_t real_user = geteuid();
  if (file.real.stx_uid != real_user) return {0, 0};  // a file of the machine
  const std::optional<Owner> owner = owner_in_image(world.files, thread, file);
  if (record != nullptr) record->owner = owner;
  return owner.value_or(caller);
}

// The kernel gets a call that leaves the owner alone, and reports the errors that do not depend on the owner.
Action pretend_chown(World& world, Thread& thread) {
  const Call& call = thread.call;
  const std::optional<FileStatus>& file = named_file(world, thread);
  const FileArgument& name = call.type->files[0];
  const int user_index = std::max(name.directory, name.path) + 1, group_index = user_index + 1;
  Registers registers = call.registers;
  for (int index : {user_index, group_index}) registers.set_argument(index, kUnchangedId);
  if (!file || file->is_on_disk) return attempt(registers);
  const Owner old = pretended_owner(world, thread, *file);
  const Owner owner{given_or(call[user_index], old.user), given_or(call[group_index], old.group)};
  if (!may_give_away(*thread.pretended, old, owner)) return respond(-EPERM);
  return attempt(registers, [&world, &thread, owner](long result) {
    if (result != 0) return result;
    const std::optional<FileStatus> changed = look_up(world.files, thread, thread.call.names[0]);
    if (FileRecord* record = note_change(world, changed, Change::kStatus)) record->owner = owner;
    return result;
  });
}

std::optional<ucred> pretended_peer(const World& world, const Thread& thread, const Descriptor& socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (!thread.pretended || getsockopt(*socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) < 0) return std::nullopt;
  const auto found = std::ranges::find(world.threads, peer.pid, &Thread::id);
  if (found == world.threads.end() || !(*found)->pretended) return std::nullopt;
  const Credentials& shown = *(*found)->pretended;
  return ucred{id_known_to(thread, **found), shown.user.effective, shown.group.effective};
}

std::string with_pretended_user(const World& world, const Thread& reader, const std::string& status) {
  const size_t place = status.find("\nPid:");
  const Thread* thread = place == status.npos ? nullptr : thread_known_to(world, reader, std::atoi(&status[place + 5]));
  if (thread == nullptr || !thread->pretended) return status;
  const Credentials& own = *thread->pretended;
  std::string groups = "\t";
  for (gid_t group : own.groups) groups += std::to_string(group) + " ";
  if (own.groups.empty()) groups += " ";
  const std::map<std::string, std::string> values{{"Uid:", ids_in_status(own.user)},
                                                  {"Gid:", ids_in_status(own.group)},
                                                  {"Groups:", groups},
                                                  {"CapInh:", set_in_status(own.inheritable)},
                                                  {"CapPrm:", set_in_status(own.permitted)},
                                                  {"CapEff:", set_in_status(own.effective)},
                                                  {"CapBnd:", set_in_status(own.bounding)},
                                                  {"CapAmb:", set_in_status(own.ambient)}};
  std::string result;
  for (const std::string& line : split(status, '\n')) {
    const auto value = values.find(line.substr(0, line.find(':') + 1));
    result += (value == values.end() ? line : value->first + value->second) + "\n";
  }
  return result;
}

}  // namespace gong
