# Supervise one server on a host, and leave nothing behind however gong disappears.
#
# gong writes this file to the standard input of `sh`, followed by one call of `connect` and by
# calls of `request`. The standard output carries both the server's log and the messages of `say`.
#
# A shell cannot become a subreaper, and a daemon may change its parent, its session and its
# environment. Processes are therefore marked with a resource limit, which they inherit and which
# /proc shows: RLIMIT_LOCKS, which Linux has not enforced since 2.4.25.

connect() {
    token=$1
    server_mark=$2
    waiter_mark=$(($2 + 1))
    watchdog_mark=$(($2 + 2))
    silence_s=$3
    scratch=${TMPDIR:-/var/tmp}/gong-$token
    table=gong_$token
    exec 3>&1
    trap 'trap "" HUP INT PIPE TERM; finish >/dev/null 2>&1' EXIT
    trap exit HUP INT PIPE TERM
}

# One short write is atomic, so the server's output cannot end up inside a message.
say() {
    printf '\036%s %s\n' "$token" "$*" >&3
}

# Run a function in a subshell, and send its output and its status. Every request is a heartbeat.
request() {
    true 2>/dev/null >"$scratch/heartbeat"
    output=$(exec 2>&1 </dev/null && "$@")
    status=$?
    if [ -n "$output" ]; then
        printf '%s\n' "$output" | while IFS= read -r line; do say output "$line"; done
    fi
    say done "$status"
}

fail() {
    printf '%s\n' "$*"
    exit 1
}

# Check the host, create the scratch directory and print its path.
begin() {
    for tool in base64 env grep id mkdir rm setsid sleep tar; do
        command -v "$tool" >/dev/null || fail "$tool is not installed"
    done
    mark "$watchdog_mark"
    grep -q "^Max file locks .* $watchdog_mark " /proc/self/limits ||
        fail "gong needs Linux with /proc, and an sh whose ulimit can limit file locks"
    mkdir -m 700 "$scratch" || exit
    watchdog &
    cd "$scratch" && pwd
}

# Clean up if the shell was killed or gong is silent. Counting sleeps is immune to clock changes.
watchdog() {
    exec >/dev/null 2>&1 3>&-
    trap '' HUP PIPE
    silent_s=0
    while [ "$silent_s" -lt "$silence_s" ] && kill -0 $$; do
        sleep 1
        if rm "$scratch/heartbeat"; then silent_s=0; else silent_s=$((silent_s + 1)); fi
    done
    kill -s KILL $$
    clean_up
}

finish() {
    clean_up && kill_marked "$watchdog_mark"
}

clean_up() {
    result=0
    if [ -e "$scratch/has-table" ]; then
        firewall "add table inet $table; delete table inet $table" || result=1
    fi
    kill_marked "$waiter_mark" # first, so that this kill is not reported as a crash
    kill_marked "$server_mark" || result=1
    rm -rf "$scratch" 2>/dev/null || { chmod -R u+rwx "$scratch" && rm -rf "$scratch"; } || result=1
    return "$result"
}

# Processes

mark() {
    ulimit -x "$1" 2>/dev/null || ulimit -w "$1" 2>/dev/null # the option depends on the shell
}

# Print the IDs of the processes with a mark. A zombie counts only while it has other threads.
marked() {
    for file in $(grep -ls "^Max file locks .* $1 " /proc/[0-9]*/limits); do
        read -r stat 2>/dev/null <"${file%limits}stat" || continue
        set -- ${stat##*) }
        [ "$1" = Z ] && [ "${18}" -le 1 ] || echo "${stat%% *}"
    done
}

kill_marked() {
    tries=0
    while processes=$(marked "$1") && [ -n "$processes" ]; do
        if [ $((tries += 1)) -gt 500 ]; then
            echo "these processes survive SIGKILL:" $processes
            return 1
        fi
        kill -s KILL $processes 2>/dev/null
        sleep 0.01
    done
}

kill_server() {
    kill_marked "$server_mark"
}

# Signal each process of the server once, including those that are created meanwhile.
signal_server() {
    signalled=' '
    until [ "$signalled" = "${before-}" ]; do
        before=$signalled
        for process in $(marked "$server_mark"); do
            case $signalled in *" $process "*) continue ;; esac
            kill -s "$1" "$process" 2>/dev/null || [ ! -d "/proc/$process" ] ||
                fail "gong may not send SIG$1 to process $process of the server"
            signalled="$signalled$process "
        done
    done
}

kill_main() {
    for process in $(marked "$server_mark"); do
        [ "$process" != "$1" ] || kill -s KILL "$1" 2>/dev/null
    done
    return 0
}

# launch NUMBER DIRECTORY [NAME=VALUE]... SETSID -- COMMAND...
# Print the server's process ID. The request ends only when the server has its mark, because the
# server holds the request's output open until then.
launch() {
    number=$1
    cd "$2" || exit
    shift 2
    mark "$waiter_mark"
    # A background job ignores SIGINT and SIGQUIT, and the transport may have ignored or blocked other
    # signals. GNU's env resets them all. Without it, `trap` resets those two in some shells.
    reset=--default-signal
    env $reset true 2>/dev/null || reset=
    (
        (
            trap - INT QUIT
            mark "$server_mark"
            read -r process _ </proc/self/stat
            echo "$process"
            exec env $reset -- "$@" >&3 2>&3 3>&-
        ) &
        exec >/dev/null 2>&1
        wait $!
        say exited "$number" $?
    ) &
}

# Files

# Print the path of the first of these programs that exists.
find_program() {
    for program; do
        program=$(PATH=$PATH:/usr/sbin:/sbin && command -v -- "$program")
        if [ -f "$program" ] && [ -x "$program" ]; then
            printf '%s\n' "$program"
            return
        fi
    done
}

# Print the assertions in the files with this prefix, which the Antithesis SDKs write.
assertions() {
    grep -ahs antithesis_assert "$1"*
    return 0
}

receive() {
    printf %s "$1" >>"$scratch/archive"
}

unpack() {
    cd "$scratch" && base64 -d archive | tar -xmf - && rm archive
}

# Network

ssh_connection() {
    printf '%s\n' "${SSH_CONNECTION-}"
}

routes() {
    grep -e '-- ' -e 'host LOCAL' /proc/net/fib_trie
}

listeners() {
    grep -hs ' 0A ' /proc/net/tcp /proc/net/tcp6
    return 0
}

# firewall COMMANDS [OPTION]
firewall() {
    nft=$(find_program nft)
    if [ -z "$nft" ]; then
        echo "nft is not installed"
        return 1
    fi
    sudo='sudo -n'
    [ "$(id -u)" != 0 ] || sudo=
    printf '%s\n' "$1" | $sudo "$nft" ${2-} -f -
}

# Apply the rules, and print how many packets they have dropped so far.
set_rules() {
    true >"$scratch/has-table" && firewall "$1" && firewall "list counter inet $table dropped"
}
