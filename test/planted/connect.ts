/** One-line bugs in Connect, its connectors and the mirror. The named tests must fail with each. */
const SOURCE = 'src/services/connect'
const TESTS = 'test/services/connect'

export const bugs = [
  {
    name: 'a sink commits offsets without flushing its task',
    file: `${SOURCE}/runtime/sink-runner.ts`,
    from: 'if (task.preCommit === undefined) await task.flush?.()',
    to: '',
    tests: [`${TESTS}/runtime/sink-runner.test.ts`],
  },
  {
    name: 'a source collects its offsets before the acknowledgement',
    file: `${SOURCE}/runtime/source-runner.ts`,
    from: 'await run.health.watch(ACKNOWLEDGEMENTS, this.#settle(batch))',
    to: 'await this.#collectOffsets(batch)\n      await this.#settle(batch)',
    tests: [`${TESTS}/runtime/source-runner.test.ts`],
  },
  {
    name: "a converter's outage skips records if errors are tolerated",
    file: `${SOURCE}/runtime/error-policy.ts`,
    from: 'isRetriable(error) || error === this.#run.signal.reason',
    to: 'error === this.#run.signal.reason',
    tests: [`${TESTS}/runtime/source-runner.test.ts`],
  },
  {
    name: 'new task configs do not fence the earlier tasks',
    file: `${SOURCE}/runtime/connector-runner.ts`,
    from: 'await client.admin.fenceProducers(ids)',
    to: 'await null',
    tests: [`${TESTS}/failover.test.ts`],
  },
  {
    name: 'a worker rejoins its group before its revoked tasks have stopped',
    file: `${SOURCE}/cluster/worker-group.ts`,
    from: 'await this.#worker.assign({ generation,',
    to: 'void this.#worker.assign({ generation,',
    tests: [`${TESTS}/failover.test.ts`],
  },
  {
    name: 'the S3 sink uploads a segment whose decision is not committed',
    file: `${SOURCE}/connectors/s3/partition-writer.ts`,
    from: 'context.commit([{ ...this.#partition, offset, metadata }])',
    to: 'context.commit([{ ...this.#partition, offset, metadata }]).then(() => true)',
    tests: [`${TESTS}/connectors/s3.test.ts`],
  },
  {
    name: 'the S3 sink takes the name of an existing object',
    file: `${SOURCE}/connectors/s3/partition-writer.ts`,
    from: 'if (exists) return object',
    to: '',
    tests: [`${TESTS}/connectors/s3.test.ts`],
  },
  {
    name: 'the JDBC source stores a timestamp that unread rows share',
    file: `${SOURCE}/connectors/jdbc/source/timestamp-scan.ts`,
    from: 'time.epochNanos !== next?.time.epochNanos || id !== next.id',
    to: 'true',
    tests: [`${TESTS}/connectors/jdbc-source.test.ts`],
  },
  {
    name: 'the Elasticsearch sink retries a document after its later writes',
    file: `${SOURCE}/connectors/elasticsearch/bulk-writer.ts`,
    from: 'earlier ?? outcomeOf(',
    to: 'outcomeOf(',
    tests: [`${TESTS}/connectors/elasticsearch.test.ts`],
  },
  {
    name: 'the Elasticsearch sink blames a document for an unknown error',
    file: `${SOURCE}/connectors/elasticsearch/refusals.ts`,
    from: 'isMalformed(error) ?',
    to: 'status === 400 ?',
    tests: [`${TESTS}/connectors/elasticsearch.test.ts`],
  },
  {
    name: "the Elasticsearch sink takes another partition's version for its own",
    file: `${SOURCE}/connectors/elasticsearch/conflicts.ts`,
    from: ' || version < held.position',
    to: '',
    tests: [`${TESTS}/connectors/elasticsearch.test.ts`],
  },
  {
    name: 'the mirror creates rights before denials',
    file: `${SOURCE}/mirror/acls.ts`,
    from: "['deny', 'allow']",
    to: "['allow', 'deny']",
    tests: [`${TESTS}/mirror/decisions.test.ts`],
  },
  {
    name: 'the mirror copies records before it has stored where their copy starts',
    file: `${SOURCE}/mirror/task.ts`,
    from: '#hasPolled = false',
    to: '#hasPolled = true',
    tests: [`${TESTS}/mirror/mirror.test.ts`],
  },
  {
    name: "a link leads out of a config provider's allowed.paths",
    file: 'src/common/paths.ts',
    from: 'const real = realPath(path)',
    to: 'const real = normalizePath(path)',
    tests: ['test/common/config-providers.test.ts'],
  },
]
