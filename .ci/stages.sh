# Runs the stages that .ci/run declares, each as soon as it may, with its output in artifacts/ci/NAME.log.
# Needs bash and Linux.
usage='usage: .ci/run [-k] [--new-seeds] [--full | --slice NAME...] [--list]
Runs the gate and the slice of this commit. It needs root, and installs packages; CONTRIBUTING.md describes the slices.
  --slice NAME  runs only this slice, or the gate for "gate"; it may be repeated
  --full        runs the gate and all slices
  --new-seeds   draws new seeds instead of those of the commit
  --list        prints the slice, name and command of each stage that would run
  -k            goes on after a failure'
logs=artifacts/ci
other_targets=''
declared=() slices=() chosen=() names=()
declare -A slice_of after commands seconds_left niceness results started groups running

# A commit always gets the same slice and seed, so that it passes or fails the same way each time.
read_options() {
  keep_going='' full='' new_seeds='' lists=''
  while [ $# -gt 0 ]; do
    case $1 in
      -k) keep_going=1 ;;
      --full) full=1 ;;
      --new-seeds) new_seeds=1 ;;
      --list) lists=1 ;;
      --slice) [ $# -gt 1 ] || refuse "$usage"; chosen+=("$2"); shift ;;
      -h | --help) echo "$usage" && exit ;;
      *) refuse "$usage" ;;
    esac
    shift
  done
  local commit
  commit=$(git rev-parse --verify --quiet HEAD) || refuse 'the tests need a Git checkout with a commit'
  commit_number=$((16#${commit:0:7}))
  seed=$((commit_number + 1))
  [ -z "$new_seeds" ] || seed=$((RANDOM * 8192 + RANDOM % 8192 + 1))
}

refuse() {
  echo "$1" >&2
  exit 64
}

# stage SLICE NAME MINUTES 'EARLIER STAGES' 'COMMAND'. The earlier stages are patterns, and count only if they run.
# The stages of "setup" always run.
stage() {
  local pattern patterns earlier is_known
  ! is_in "$2" "${declared[@]}" || refuse "the stage $2 is declared twice"
  is_in "$1" setup gate "${slices[@]}" || slices+=("$1")
  declared+=("$2")
  slice_of[$2]=$1 seconds_left[$2]=$(($3 * 60)) commands[$2]=$5 niceness[$2]=0 after[$2]=''
  read -ra patterns <<< "$4"
  for pattern in "${patterns[@]}"; do
    is_known=''
    for earlier in "${declared[@]}"; do
      # shellcheck disable=SC2053
      [[ $earlier == $pattern ]] || continue
      is_known=1
      [ "$earlier" = "$2" ] || after[$2]+=" $earlier"
    done
    [ -n "$is_known" ] || refuse "the stage $2 waits for $pattern, which is no earlier stage"
  done
}

# Declares a stage with the lowest priority. Its time counts only while no stage of normal priority runs.
background() {
  stage "$@"
  niceness[$2]=19
}

# is_in WORD WORD...
is_in() {
  local word
  for word in "${@:2}"; do [ "$word" != "$1" ] || return 0; done
  return 1
}

choose_stages() {
  local name
  for name in "${chosen[@]}"; do
    is_in "$name" gate "${slices[@]}" || refuse "there is no slice '$name'; choose from: gate ${slices[*]}"
  done
  [ -z "$full" ] || chosen=(gate "${slices[@]}")
  [ ${#chosen[@]} -gt 0 ] || chosen=(gate "${slices[commit_number % ${#slices[@]}]}")
  for name in "${declared[@]}"; do
    if is_in "${slice_of[$name]}" setup "${chosen[@]}"; then names+=("$name"); fi
  done
}

# Exits with 1 if a stage fails. With -k, a failure holds back the others only if it is the first stage.
run_stages() {
  local name failed=''
  choose_stages
  if [ -n "$lists" ]; then
    for name in "${names[@]}"; do printf '%-10s %-17s %s\n' "${slice_of[$name]}" "$name" "${commands[$name]}"; done
    return
  fi
  rm -rf $logs
  mkdir -p $logs
  subject=$(checkout_state)
  say "$subject, seed $seed: ${chosen[*]}"
  trap report EXIT
  trap 'exit 1' INT TERM HUP
  start_ready
  while [ ${#running[@]} -gt 0 ]; do
    wait_for_stage
    end_processes "$ended"
    unset "running[${groups[$ended]}]"
    say "$ended: ${results[$ended]}"
    if [ "${results[$ended]}" = passed ]; then
      cat "$logs/$ended.log"
    else
      failed=1
      [ -n "$keep_going" ] && [ "$ended" != "${names[0]}" ] || break
    fi
    start_ready
  done
  [ -z "$failed" ] || exit 1
}

checkout_state() {
  local changes
  changes=$(git status --porcelain && git diff HEAD)
  echo "$(git rev-parse --short=8 HEAD)${changes:+ with uncommitted changes ($(sha1sum <<< "$changes" | cut -c -8))}"
}

# Waits until a stage has ended or missed its deadline. Sets `ended` to its name, and its result.
wait_for_stage() {
  local pid
  # It polls, because `wait -n` can miss a job that ended before it was called.
  while true; do
    for pid in "${!running[@]}"; do
      ended=${running[$pid]}
      if ! kill -0 "$pid" 2> /dev/null; then
        if wait "$pid"; then results[$ended]=passed; else results[$ended]=FAILED; fi
        return
      elif [ "${seconds_left[$ended]}" -le 0 ]; then
        results[$ended]=TIMEOUT
        return
      fi
    done
    count_time
  done
}

# Sleeps for a moment, and charges that to the running stages with the highest priority.
count_time() {
  local name lowest=19 before=$SECONDS
  sleep 0.25
  for name in "${running[@]}"; do [ "${niceness[$name]}" != 0 ] || lowest=0; done
  for name in "${running[@]}"; do
    [ "${niceness[$name]}" != $lowest ] || seconds_left[$name]=$((${seconds_left[$name]} - (SECONDS - before)))
  done
}

start_ready() {
  local name earlier
  for name in "${names[@]}"; do
    [ -z "${started[$name]:-}" ] || continue
    for earlier in ${after[$name]}; do
      if is_in "$earlier" "${names[@]}" && [ -z "${results[$earlier]:-}" ]; then continue 2; fi
    done
    say "$name: started: ${commands[$name]}"
    started[$name]=$SECONDS
    # Job control gives the stage a process group of its own.
    set -m
    (
      set +em
      # The shell outlives the command when the stage is stopped, so that its times are written.
      trap : TERM
      export S3D_CI_STAGE=$$/$name TIMEFORMAT='%0R %0U %0S'
      { time nice -n "${niceness[$name]}" bash -o pipefail -ec "${commands[$name]}" &> "$logs/$name.log"; } 2> "$logs/$name.time"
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

# Stops the stages that still run. Prints the logs of those that failed, the table of all, and the verdict.
report() {
  local name wall user system total=0 row='%-18s %-8s %7s %7s %7s\n'
  trap '' INT TERM HUP
  for name in "${running[@]}"; do
    end_processes "$name"
    results[$name]=stopped
    say "$name: stopped; the end of its log:"
    tail -n 20 "$logs/$name.log" || true
  done
  for name in "${names[@]}"; do
    has_failed "$name" || continue
    say "$name: ${results[$name]}"
    cat "$logs/$name.log" || true
    echo "To repeat this failure: ${commands[$name]}"
  done
  printf "\n$row" stage result start wall CPU
  for name in "${names[@]}"; do
    # The shell may have written "Terminated" before the times.
    if read -r wall user system < <(grep -sxE '[0-9 ]+' "$logs/$name.time"); then
      total=$((total + user + system))
      printf "$row" "$name" "${results[$name]:-stopped}" $(minutes "${started[$name]}" "$wall" $((user + system)))
    else
      printf "$row" "$name" "${results[$name]:-not run}" - - -
    fi
  done
  printf "$row" total '' '' $(minutes $SECONDS $total)
  verdict
}

has_failed() {
  is_in "${results[$1]:-}" FAILED TIMEOUT
}

# Prints one line with what has passed, failed and not run. A slice has passed only if all its stages and the setup have.
verdict() {
  local slice name skipped passed='' failed='' unfinished='' left_out='' trouble=''
  for name in "${names[@]}"; do
    if has_failed "$name"; then failed+=" $name"; elif [ "${results[$name]:-}" != passed ]; then unfinished+=" $name"; fi
  done
  for slice in gate "${slices[@]}"; do
    is_in "$slice" "${chosen[@]}" || { left_out+=" $slice" && continue; }
    for name in $failed $unfinished; do ! is_in "${slice_of[$name]}" setup "$slice" || continue 2; done
    passed+=" $slice"
  done
  [ "$subject" = "$(checkout_state)" ] || subject+=', changed during the run'
  # tests/runner/skipped_tests.ts writes these lists.
  skipped=$(awk '!/^  / { listed = /^skipped tests:$/; next } listed { n++ } END { print n }' $logs/*.log)
  local not_run="${unfinished:+; stages$unfinished}${left_out:+; slices$left_out}"
  not_run+="${skipped:+; skipped tests ($skipped, listed above)}${other_targets:+; make $other_targets}"
  if [ -n "$failed" ]; then trouble=" FAILED:$failed."; elif [ -n "$unfinished" ]; then trouble=' INTERRUPTED.'; fi
  echo "$subject:$trouble Passed:${passed:- nothing}.${not_run:+ Not run:${not_run#;}.}"
}

say() {
  echo "=== $(minutes $SECONDS) $1"
}

# Prints each number of seconds as M:SS.
minutes() {
  local seconds
  for seconds; do printf '%d:%02d\n' $((seconds / 60)) $((seconds % 60)); done
}
