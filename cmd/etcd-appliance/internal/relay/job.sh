# The functions with which a laptop runs a command on an instance. They need nothing of the daemon,
# so they work with every release. $job is a directory for one command line.

# is_resumable: the command is running, or its result is unread and under 15 minutes old. An older
# result would be mistaken for a new run's.
is_resumable() {
  [ ! -e "$job/seen" ] && { is_running || [ -n "$(find "$job/code" -mmin -15 2>/dev/null)" ]; }
}

is_running() { [ ! -e "$job/code" ] && kill -0 "$(cat "$job/shell" 2>/dev/null)" 2>/dev/null; }

pack() { gzip | base64 -w0; }

# locate sets $program to the words that run etcd-appliance, which can be in a container.
locate() {
  if command -v etcd-appliance >/dev/null; then
    program=etcd-appliance
  elif docker exec etcd-appliance etcd-appliance version >/dev/null 2>&1; then
    program='docker exec --interactive --env SUDO_USER --env job etcd-appliance etcd-appliance'
  else
    echo 'etcd-appliance is not installed, or its container is not running' >&2
    exit 1
  fi
}

# query ARGUMENT... runs a short command, and prints its output if it succeeds.
query() {
  locate
  output=$(HOME="${HOME:-/root}" $program "$@" </dev/null) || exit
  printf %s "$output" | pack
}

# probe ADDRESS prints what the choice of an instance depends on.
probe() {
  locate
  if is_resumable; then echo resumable; else echo new; fi
  for route in status copies; do
    curl --silent --fail --noproxy '*' --max-time 8 "http://$1/$route" | pack
    echo
  done
}

# start RUN USER ARGUMENT... starts the command, which outlives this script. RUN identifies the
# caller's process, so that a request that arrives twice starts it once.
start() {
  (
    mkdir -p -m 700 "${job%/*}" && exec 9>"$job.lock" && flock 9 || exit
    [ "$(cat "$job/run" 2>/dev/null)" != "$1" ] && ! is_resumable || exit 0
    locate
    rm -rf "$job" && mkdir "$job" && mkfifo "$job/in" && touch "$job/out" "$job/err" && echo "$1" >"$job/run" || exit
    export job HOME="${HOME:-/root}" SUDO_USER="$2"
    shift 2
    cd / || exit
    setsid sh -c '
      timeout --foreground 1d "$@" 0<>"$job/in" >"$job/out" 2>"$job/err" &
      echo $! >"$job/pid"
      wait $!
      echo $? >"$job/ending" && mv "$job/ending" "$job/code"' sh $program "$@" </dev/null >/dev/null 2>&1 9>&- &
    echo $! >"$job/shell"
  ) || exit
}

# answer OFFSET TEXT answers the prompt that ends at an offset of the output, once.
answer() { ! mkdir "$job/answered.$1" 2>/dev/null || echo "$2" 1<>"$job/in"; }

# in_container prints the command's processes in a container, to which docker exec passes no signal.
in_container() {
  for file in $(grep -lszxF "job=$job" /proc/[0-9]*/environ); do
    namespace=$(readlink "${file%/*}/ns/pid") || continue
    [ "$namespace" = "$(readlink /proc/self/ns/pid)" ] || basename "${file%/*}"
  done
}

interrupt() {
  is_running && mkdir "$job/interrupted" 2>/dev/null || return 0
  processes=$(in_container)
  kill ${processes:-$(cat "$job/pid")}
}

# forget drops the output, which can contain values of keys.
forget() { touch "$job/seen" && rm -f "$job/out" "$job/err"; }

size() { wc -c <"$job/$1"; }

# part FILE OFFSET LIMIT prints as much as fits into a number of characters.
part() {
  for bytes in 1048576 131072 32768 $(($3 / 2)); do
    packed=$(tail -c "+$(($2 + 1))" "$job/$1" | head -c "$bytes" | pack)
    [ ${#packed} -gt "$3" ] || break
  done
  echo "$packed"
}

# report OUT ERR waits up to 10 s for output after these offsets, and prints the state and the output.
# Systems Manager returns 24,000 characters.
report() {
  [ -e "$job/out" ] || { echo lost; return; }
  for _ in $(seq 50); do
    is_running && [ "$(size out)" -le "$1" ] && [ "$(size err)" -le "$2" ] || break
    sleep 0.2
  done
  if is_running; then state=running; else state=$(cat "$job/code" 2>/dev/null || echo lost); fi
  written=$(size out)
  if [ -e "$job/answered.$written" ]; then answered=true; else answered=false; fi
  echo "$state $written $(size err) $answered $(stat -c %Y "$job/run")"
  part out "$1" 18000
  part err "$2" 5000
}
