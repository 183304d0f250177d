// The files in which programs count the processors. They show one, whatever the machine has.
#include <sys/mount.h>
#include <sys/stat.h>

#include "world.hpp"

namespace gong {
namespace {

using Listing = std::initializer_list<std::pair<std::string_view, std::string_view>>;

// Covers a directory with another. Each entry has the paths of some files, and the line that they all hold.
void replace_directory(const std::string& directory, Listing entries) {
  if (access(directory.c_str(), F_OK) < 0) return;
  check(mount("tmpfs", directory.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, "mode=755"), "mount " + directory);
  const mode_t mask = umask(0);
  for (const auto& [names, line] : entries) {
    for (const std::string& name : split(names, ' ')) {
      const std::string path = directory + "/" + name;
      for (size_t end = directory.size(); (end = path.find('/', end + 1)) != path.npos;) {
        mkdir(path.substr(0, end).c_str(), 0755);
      }
      write_all(Descriptor(check(creat(path.c_str(), 0444), "create " + path)), std::string(line) + "\n", path);
    }
  }
  umask(mask);
}

}  // namespace

void show_one_processor() {
  replace_directory("/sys/devices/system/cpu",
                    {{"online possible present kernel_max", "0"},
                     {"offline isolated", ""},
                     {"cpu0/topology/core_id cpu0/topology/physical_package_id", "0"},
                     {"cpu0/topology/core_cpus cpu0/topology/core_siblings cpu0/topology/thread_siblings", "1"},
                     {"cpu0/topology/core_cpus_list cpu0/topology/core_siblings_list", "0"},
                     {"cpu0/topology/thread_siblings_list cpu0/cache/index3/shared_cpu_list", "0"}});
  replace_directory("/sys/devices/system/node", {});
}

}  // namespace gong
