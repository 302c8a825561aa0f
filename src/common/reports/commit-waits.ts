/** What `doctor` and `explain` advise for a group that mostly waits for its commits. */

export const COMMIT_WAITS_REMEDY =
  'Commit less often, or let the broker acknowledge commits at once: `sluice config alter GROUP -t group --set offsets.commit.delay.ms=100`. A crash of the coordinator then repeats the records of up to 100 ms, so do not use it for at-most-once consumers.'
