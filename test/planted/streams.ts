/** One-line bugs in `sluice/streams`. The named tests must fail with each. */
const SOURCE = 'src/streams'
const TESTS = 'test/streams'

export const bugs = [
  {
    name: 'a session drops a record on its boundary as late',
    file: `${SOURCE}/operators/session-windows.ts`,
    from: 'isClosed(endMs + windows.gapMs)',
    to: 'isClosed(endMs + windows.gapMs - 1)',
    tests: [`${TESTS}/operators.test.ts`],
  },
  {
    name: 'the right side of a join does not mirror the window',
    file: `${SOURCE}/operators/stream-joins.ts`,
    from: 'beforeMs: afterMs,\n    afterMs: beforeMs,',
    to: 'beforeMs,\n    afterMs,',
    tests: [`${TESTS}/java-results.test.ts`],
  },
  {
    name: 'at least once, the changelog is written before the outputs are acknowledged',
    file: `${SOURCE}/runtime/commit.ts`,
    from: 'changed.length > 0) {\n    await writer.flush()',
    to: 'changed.length > 0) {',
    tests: [`${TESTS}/commits.test.ts`],
  },
  {
    name: 'a replaced member overwrites the changelog of its successor',
    file: `${SOURCE}/runtime/commit.ts`,
    from: 'await consumer.commit(tasks.flatMap(({ committedOffsets }) => committedOffsets))',
    to: '',
    tests: [`${TESTS}/commits.test.ts`],
  },
  {
    name: 'a task does not wait for an input that is still being fetched',
    file: `${SOURCE}/runtime/input-queues.ts`,
    from: 'if (head === undefined && queue.hasUnread) return null',
    to: '',
    tests: [`${TESTS}/commits.test.ts`],
  },
  {
    name: 'a restore ends before the offset that the last commit recorded',
    file: `${SOURCE}/runtime/restorer.ts`,
    from: 'Math.max(endOffset, followed.endOffsetMin ?? 0)',
    to: 'endOffset',
    tests: [`${TESTS}/restore.test.ts`],
  },
  {
    name: 'tasks start before the global tables are loaded',
    file: `${SOURCE}/runtime/instance.ts`,
    from: 'await abortable(loaded, signal)',
    to: 'void loaded.catch(fail)',
    tests: [`${TESTS}/restore.test.ts`],
  },
  {
    name: 'an instance answers queries after its session has ended',
    file: `${SOURCE}/runtime/instance.ts`,
    from: 'this.#consumer.isSessionLive',
    to: 'true',
    tests: [`${TESTS}/topics-and-queries.test.ts`],
  },
  {
    name: 'a deleted changelog is created anew',
    file: `${SOURCE}/topics/lost-topics.ts`,
    from: 'if (refused.length === 0) return lost',
    to: 'return lost',
    tests: [`${TESTS}/identity.test.ts`],
  },
  {
    name: "a halt leaves the task's outputs in the transaction",
    file: `${SOURCE}/runtime/active-task.ts`,
    from: 'this.hasSent ||= outputs.length > 0',
    to: '',
    tests: [`${TESTS}/problems.test.ts`],
  },
  {
    name: 'at least once, a refused changelog record makes its neighbours count twice',
    file: `${SOURCE}/runtime/commit.ts`,
    from: '!isExactlyOnce && writer.hasNewRefusal',
    to: 'false',
    tests: [`${TESTS}/refusals.test.ts`],
  },
  {
    name: 'the record that closes a window is skipped for its result',
    file: `${SOURCE}/operators/suppress.ts`,
    from: 'context.forwardHeld(',
    to: 'context.forward(',
    tests: [`${TESTS}/refusals.test.ts`],
  },
  {
    name: 'a worker releases a job that is not at fault',
    file: 'src/client/share/worker.ts',
    from: "if (blameOfFailure(error) !== 'record') return await this.#hold(lock, error)",
    to: '',
    tests: ['test/client/processing/blame.test.ts'],
  },
  {
    name: 'an application counts its input again after its offsets have expired',
    file: 'src/streams/runtime/active-task.ts',
    from: 'this.#services.topics.onCommitted(topic)',
    to: 'void topic',
    tests: ['test/streams/identity.test.ts'],
  },
]
