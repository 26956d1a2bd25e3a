# The functions with which a laptop runs a command on an instance. They need nothing of the daemon,
# so they work with every release. The caller sets these variables:
#   functions  this text
#   jobs       the directory of all jobs
#   job        the command's directory: named after its words if it resumes, and else random
#   resumes    true for a long change, which outlives its caller
#   lease      seconds of the caller's silence after which it counts as gone
#   relay_records  1 if the caller renders the plan
#   blocks     the limit of each output, in 512 bytes; empty for none
#   script     what runs instead of the program; empty for none

# is_resumable: the command is running, or its result is unread and under 15 minutes old. An older
# result would be mistaken for a new run's.
is_resumable() {
  [ ! -e "$job/seen" ] && { is_running || [ -n "$(find "$job/code" -mmin -15 2>/dev/null)" ]; }
}

is_running() { [ ! -e "$job/code" ] && kill -0 "$(cat "$job/shell" 2>/dev/null)" 2>/dev/null; }

is_run() { [ "$(cat "$job/run" 2>/dev/null)" = "$1" ]; }

lock() { exec 9<"$jobs" && flock 9; }

pack() { gzip | base64 -w0; }

# locate sets $program to the words that run etcd-appliance, which can be in a container.
locate() {
  if command -v etcd-appliance >/dev/null; then
    program=etcd-appliance
  elif docker exec etcd-appliance etcd-appliance version >/dev/null 2>&1; then
    program='docker exec --interactive --env SUDO_USER --env job --env relay_records etcd-appliance etcd-appliance'
  else
    echo 'etcd-appliance is not installed, or its container is not running' >&2
    exit 1
  fi
}

# expire FILE deletes a file after the lease.
expire() { setsid sh -c 'for _ in $(seq "$2"); do [ -e "$1" ] && sleep 1; done; rm -f "$1"' sh "$1" "$lease" >/dev/null 2>&1 & }

# query ARGUMENT... runs a short command, and prints its output if it succeeds. If that does not fit
# into a response, it prints its name and the number of its parts instead.
query() {
  locate
  output=$(HOME="${HOME:-/root}" $program "$@" </dev/null) || exit
  output=$(printf %s "$output" | pack)
  [ ${#output} -gt 16000 ] || { printf %s "$output"; return; }
  answer=$(mktemp "$jobs/answer.XXXXXXXXXX") && printf %s "$output" >"$answer" && expire "$answer" || exit
  printf 'answer %s\nparts %d\n' "${answer##*.}" $(((${#output} + 15999) / 16000))
}

# answer_part NAME N prints a part of a long output, counted from 0.
answer_part() { dd if="$jobs/answer.$1" bs=16000 skip="$2" count=1 status=none; }

release() { locate && $program version </dev/null; }

# probe ADDRESS prints what the choice of an instance depends on, cut to fit into a response.
probe() {
  locate
  echo "clock $(date +%s)"
  for job in "$jobs"/[0-9a-f]*; do
    ! is_resumable || echo "resumable ${job##*/}"
  done
  for route in status copies; do
    echo "daemon $(curl --silent --fail --noproxy '*' --max-time 8 "http://$1/$route" | pack)"
  done | head -c 22500
}

# start RUN PROBED USER INPUT ARGUMENT... starts the command, which outlives this script. INPUT is
# base64, or - for answers to prompts. A request that arrives twice starts it once: the directory
# remembers RUN for a lease, and nothing starts later than a lease after the time PROBED.
start() {
  (
    mkdir -p -m 700 "$jobs" && lock || exit
    ! is_run "$1" && ! is_resumable && [ "$(date +%s)" -lt $(($2 + lease)) ] || exit 0
    locate
    ! $resumes || outdate
    rm -rf "$job" && mkdir "$job" && cd "$job" && touch out err && printf %s "$functions" >functions || exit
    if [ "$4" = - ]; then mkfifo in; else echo "$4" | base64 -d >in; fi || exit
    [ -z "$script" ] || { printf %s "$script" >script && program="sh $job/script"; } || exit
    echo "$1" >run && cd / || exit
    export jobs job relay_records resumes lease blocks HOME="${HOME:-/root}" SUDO_USER="$3"
    exec </dev/null >/dev/null 2>&1
    setsid sh -c '. "$job/functions"; guard "$1"' sh "$1" 9<&- &
    shift 4
    setsid sh -c '. "$job/functions"; supervise "$@"' sh $program "$@" 9<&- &
    echo $! >"$job/shell"
    wait_for can_interrupt
  ) || exit
}

can_interrupt() { [ -s "$job/pid" ] || has_ended; }

# outdate keeps the results of earlier changes from being resumed: the next change can undo them.
outdate() {
  for code in "$jobs"/[0-9a-f]*/code; do
    [ ! -e "$code" ] || touch "${code%/*}/seen"
  done
}

# wait_for COMMAND... returns when the command succeeds, or after 10 s.
wait_for() {
  for _ in $(seq 100); do
    ! "$@" || break
    sleep 0.1
  done
}

# supervise COMMAND... runs it, and writes its exit code if all of its output was kept.
supervise() {
  {
    {
      timeout --foreground 1d "$@" 0<>"$job/in" 2>&3 3>&- &
      echo $! >"$job/pid"
      wait $!
      echo $? >"$job/ending"
    } | keep out
  } 3>&1 | keep err
  [ -e "$job/cut" ] || mv "$job/ending" "$job/code"
}

# keep FILE copies an output, up to the limit. The command itself may write larger files, and head
# would hold back a prompt.
keep() {
  (
    trap '' XFSZ
    [ -z "$blocks" ] || ulimit -f "$blocks"
    exec cat >>"$job/$1"
  ) || touch "$job/cut"
}

# hear notes that the caller is still there.
hear() { touch "$job/heard" 2>/dev/null || :; }

# guard RUN ends the command and removes its directory once nobody waits for it. It counts seconds,
# because the clock can jump.
guard() {
  silent=0
  while is_run "$1" && { [ $silent -lt "$lease" ] || { $resumes && is_resumable; }; }; do
    sleep 1
    silent=$((silent + 1))
    ! rm "$job/heard" || silent=0
    $resumes || [ ! -e "$job/seen" ] || stop
  done
  $resumes || stop
  lock && is_run "$1" && rm -rf "$job"
}

has_ended() { ! is_running; }

# stop interrupts the command, and kills what is left of it after 10 s.
stop() {
  interrupt
  wait_for has_ended
  has_ended || kill -s KILL -- $(in_container) "-$(cat "$job/shell")"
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

# forget drops the input and the output, which can contain values of keys.
forget() { [ ! -d "$job" ] || { touch "$job/seen" && rm -f "$job/in" "$job/out" "$job/err"; }; }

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
  hear
  for _ in $(seq 50); do
    is_running && [ "$(size out)" -le "$1" ] && [ "$(size err)" -le "$2" ] || break
    sleep 0.2
  done
  hear
  if is_running; then state=running; else state=$(cat "$job/code" 2>/dev/null || echo lost); fi
  written=$(size out)
  if [ -e "$job/answered.$written" ]; then answered=true; else answered=false; fi
  echo "$state $written $(size err) $answered $(stat -c %Y "$job/run")"
  part out "$1" 18000
  part err "$2" 5000
}
