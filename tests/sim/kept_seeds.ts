/**
 * Seeds that once failed, and the bugs that they found. They run before all others. A seed repeats its run only as long
 * as settings and clients use the random numbers in the same way, so each of these bugs also has its own test.
 */
export const keptSeeds: readonly { readonly seed: number; readonly found: string }[] = [
  {
    seed: 5748,
    found: 'a crash while a snapshot was installed left a state from a later term than the hard state',
  },
  { seed: 5538, found: 'a learner promoted beside a dead voter died as well, and no majority was left' },
  {
    seed: 6253,
    found:
      'a follower got one snapshot after the other, since the entries behind each were gone when it had it',
  },
  {
    seed: 11_213_678,
    found: 'with --driver, the simulated movers saw a learner before its entry was committed',
  },
  { seed: 11_213_038, found: 'with --driver, a working voter left while another slot moved in place' },
  { seed: 80_150_353, found: 'with --driver, a working voter left after a move in place was given up' },
];
