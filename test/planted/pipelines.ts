/** One-line bugs that each break one part of the pipelines' invariant: delivered, or reported, or visibly stopped. */
const tests = ['test/services/pipelines/faults.long.test.ts']

export const bugs = [
  {
    name: 'a sink commits a record that was neither written nor reported',
    file: 'src/services/connect/connectors/common/batch-failures.ts',
    from: 'else context.handleFailure(record, error)',
    to: '',
    tests,
  },
  {
    name: 'Streams skips a record without its dead letter',
    file: 'src/streams/tasks/failures.ts',
    from: '      return deadLetter\n',
    to: '      return null\n',
    tests,
  },
  {
    name: 'Connect reports good records as bad while the registry refuses its login',
    file: 'src/services/connect/runtime/error-policy.ts',
    from: "if (blame === 'setup') return new Error(message, { cause: error })",
    to: '',
    tests,
  },
  {
    name: 'a stalled task of Streams or SQL looks healthy',
    file: 'src/streams/runtime/status.ts',
    from: 'if (wait.stall !== null) this.#problems.set(task, wait.stall)',
    to: '',
    tests,
  },
]
