# Runs the stages that .ci/run declares, each as soon as it may, with its output in artifacts/ci/NAME.log.
# Needs bash and Linux.
logs=artifacts/ci
names=()
declare -A after commands results started groups running

# Sets keep_going, full and seed. A commit always gets the same seed, so that it passes or fails the same way each time.
read_options() {
  local option commit
  keep_going= full=
  for option; do
    case $option in
      -k) keep_going=1 ;;
      --full) full=1 ;;
      *) echo "usage: .ci/run [-k] [--full]" >&2 && exit 64 ;;
    esac
  done
  if [ -z "$full" ] && commit=$(git rev-parse --verify --quiet HEAD); then
    seed=$((16#${commit:0:7} + 1))
  else
    seed=$((RANDOM * 8192 + RANDOM % 8192 + 1))
  fi
}

# stage NAME 'EARLIER STAGES' 'COMMAND'
stage() {
  names+=("$1")
  after[$1]=$2
  commands[$1]=$(printf '%q ' attempt "$3")
}

# long NAME 'EARLIER STAGES' 'COMMAND' ['SHORTER COMMAND'] declares a check of tests/runner/long_checks.ts.
long() {
  stage "$1" "$2" "$3"
  commands[$1]=$(printf '%q ' if_changed "$1" "$3" "${4:-}")
}

attempt() {
  echo "+ $1"
  eval "$1" || { echo "To repeat this failure: $1" && return 1; }
}

# Prints the fingerprint of a check's files, and its command without the seed.
inputs_of() {
  make --silent fingerprint ONLY="$1" && echo "${2// SEED=$seed/}"
}

# Runs the long command, unless .ci/passed/NAME says that it has passed with the same inputs. Inputs that can't be
# determined count as changed.
if_changed() {
  local record=.ci/passed/$1 now
  now=$(inputs_of "$1" "$2") || now=
  if [ -z "$full" ] && [ -n "$now" ] && [ -f "$record" ] && [ "$now" = "$(< "$record")" ]; then
    echo "The inputs are those with which this has passed: $2"
    [ -z "$3" ] || attempt "$3"
  else
    rm -f "$record"
    attempt "$2" || return
    # A file that was edited meanwhile may not have been checked.
    if [ -n "$now" ] && [ "$now" = "$(inputs_of "$1" "$2")" ]; then
      mkdir -p .ci/passed && echo "$now" > "$record"
    fi
  fi
}

# Exits with 1 if a stage fails. With -k, a failure holds back the others only if it is the first stage.
run_stages() {
  local name pid status failed=
  rm -rf $logs
  mkdir -p $logs
  trap report EXIT
  trap 'exit 1' INT TERM HUP
  start_ready
  while [ ${#running[@]} -gt 0 ]; do
    # `wait -n` can miss a job that ended before it was called.
    until pid=$(ended_stage); do sleep 1; done
    status=0
    wait "$pid" || status=$?
    name=${running[$pid]}
    unset "running[$pid]"
    end_processes "$name"
    if [ $status = 0 ]; then results[$name]=passed; else results[$name]=FAILED failed=1; fi
    say "$name: ${results[$name]}"
    if [ $status = 0 ]; then
      cat "$logs/$name.log"
    elif [ -z "$keep_going" ] || [ "$name" = "${names[0]}" ]; then
      break
    fi
    start_ready
  done
  # A stage that waits for an unknown one has never started.
  [ -z "$failed" ] && [ ${#results[@]} = ${#names[@]} ] || exit 1
}

ended_stage() {
  local pid
  for pid in "${!running[@]}"; do kill -0 "$pid" 2> /dev/null || { echo "$pid" && return; }; done
  return 1
}

start_ready() {
  local name earlier
  for name in "${names[@]}"; do
    [ -z "${started[$name]:-}" ] || continue
    for earlier in ${after[$name]}; do [ -n "${results[$earlier]:-}" ] || continue 2; done
    say "$name: started"
    started[$name]=$SECONDS
    # Job control gives the stage a process group of its own.
    set -m
    (
      set +em
      # The shell outlives the command when the stage is stopped, so that its times are written.
      trap : TERM
      export S3D_CI_STAGE=$$/$name TIMEFORMAT='%0R %0U %0S'
      { time eval "${commands[$name]}" &> "$logs/$name.log"; } 2> "$logs/$name.time"
    ) < /dev/null &
    set +m
    groups[$name]=$!
    running[$!]=$name
  done
}

# Prints the IDs of a stage's process group, and of the processes that have left it but still have its environment.
processes_of() {
  if kill -0 -- "-${groups[$1]}" 2> /dev/null; then echo "-${groups[$1]}"; fi
  grep -lszxF "S3D_CI_STAGE=$$/$1" /proc/[0-9]*/environ | cut -d / -f 3 || true
}

# Ends what is left of a stage. SIGTERM comes first, so that campaigns can remove their mounts and networks.
end_processes() {
  local signal left
  for signal in TERM 0 0 0 0 0 0 0 0 0 KILL; do
    left=$(processes_of "$1")
    [ -n "$left" ] || return 0
    kill -s $signal -- $left 2> /dev/null || true
    sleep 1
  done
}

# Stops the stages that still run, and prints the logs of those that failed and the table of all.
report() {
  local name wall user system total=0 row='%-18s %-8s %7s %7s %7s\n'
  trap '' INT TERM HUP
  for name in "${running[@]}"; do
    end_processes "$name"
    results[$name]=stopped
    say "$name: stopped; the end of its log:"
    tail -n 20 "$logs/$name.log"
  done
  for name in "${names[@]}"; do
    [ "${results[$name]:-}" = FAILED ] || continue
    say "$name: FAILED"
    cat "$logs/$name.log"
  done
  printf "\n$row" stage result start wall CPU
  for name in "${names[@]}"; do
    if [ -s "$logs/$name.time" ]; then
      read -r wall user system < "$logs/$name.time"
      total=$((total + user + system))
      printf "$row" "$name" "${results[$name]:-stopped}" $(minutes "${started[$name]}" "$wall" $((user + system)))
    else
      printf "$row" "$name" "${results[$name]:-not run}" - - -
    fi
  done
  printf "$row" total '' '' $(minutes $SECONDS $total)
  [ -z "$(git status --porcelain .ci/passed 2> /dev/null)" ] || echo 'Commit .ci/passed/, and later runs will be shorter.'
}

say() {
  echo "=== $(minutes $SECONDS) $1"
}

# Prints each number of seconds as M:SS.
minutes() {
  local seconds
  for seconds; do printf '%d:%02d\n' $((seconds / 60)) $((seconds % 60)); done
}
