/** One-line bugs in how the services follow the cluster's security. The named tests must fail with each. */
const SOURCE = 'src/services'
const TESTS = 'test/services/security'

export const bugs = [
  {
    name: 'a reader of a topic can change its subject',
    file: `${SOURCE}/common/security/rights.ts`,
    from: "write: ['WRITE'],",
    to: "write: ['READ', 'WRITE'],",
    tests: [`${TESTS}/callers.test.ts`, `${TESTS}/statements.test.ts`],
  },
  {
    name: 'a revoked right keeps working at a service',
    file: `${SOURCE}/common/security/rights.ts`,
    from: 'const GRANT_CACHE_MS = 1_000',
    to: 'const GRANT_CACHE_MS = Infinity',
    tests: [`${TESTS}/callers.test.ts`, `${TESTS}/statements.test.ts`],
  },
  {
    name: 'a persistent query writes a topic that its creator may not',
    file: `${SOURCE}/sql/server/authorization.ts`,
    from: "if (query.plan.sink !== null) await rights.requireOnTopics('WRITE', [query.plan.sink.topic], action)",
    to: '',
    tests: [`${TESTS}/statements.test.ts`],
  },
  {
    name: 'one caller can take all of a limited resource',
    file: `${SOURCE}/common/security/shares.ts`,
    from: " || (identity !== '' && (this.#held.get(identity) ?? 0) >= left)",
    to: '',
    tests: [`${TESTS}/callers.test.ts`],
  },
  {
    name: "a connector can read a broker's log directory",
    file: `${SOURCE}/connect/config/allowed-directories.ts`,
    from: "if (has('meta.properties'))",
    to: 'if (false)',
    tests: ['test/common/config-providers.test.ts'],
  },
  {
    name: "an alias leads to another topic's subject",
    file: `${SOURCE}/common/security/subject-guard.ts`,
    from: 'if (target) await rights.requireOnSubjects(access, [target])',
    to: '',
    tests: [`${TESTS}/callers.test.ts`],
  },
]
