# The functions that keep keys and values out of the history of Systems Manager. They use locate,
# lock and the variables of job.sh.

# can_encrypt is false before the installation, and while the container is stopped.
can_encrypt() { (locate && $program relay key) >/dev/null 2>&1 </dev/null; }

# seal KEY runs the function calls, and encrypts its output for the caller's public key. A NUL and
# the exit code follow the output, and after a failure the errors.
seal() {
  locate
  {
    errors=$(exec 2>&1 >&3 3>&- </dev/null; calls) && errors=
    printf '\000%s %.8000s' $? "$errors"
  } 3>&1 | $program relay seal "$1"
}

# offer_key prints a new public key. Its private key lasts for a lease, after which nobody can read
# what was sent with it.
offer_key() {
  mkdir -p -m 700 "$jobs" && pair=$($program relay key) || exit
  private=$jobs/key.${pair#* }
  (umask 077 && echo "${pair% *}" >"$private") || exit
  expire "$private"
  echo "key ${pair#* }"
}

# offer_salt prints the secret with which callers name the jobs of this instance.
offer_salt() {
  (
    umask 077 && lock || exit
    [ -s "$jobs/salt" ] || head -c 32 /dev/urandom | base64 >"$jobs/salt"
  ) && salt=$(cat "$jobs/salt") || exit
  echo "salt $salt"
}

# unseal KEY TEXT runs the calls that are encrypted for an offered key.
unseal() {
  unsealed=$({ cat "$jobs/key.$1" && echo "$2"; } | $program relay unseal) || exit
  eval "$unsealed"
}

# start_sealed KEY TEXT is unseal for a call of start. Without the key, the command has started, or
# it is too late for that.
start_sealed() { [ ! -e "$jobs/key.$1" ] || { unseal "$@" && rm -f "$jobs/key.$1"; }; }
