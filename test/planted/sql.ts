/** One-line bugs in the SQL server and its shell. The named tests must fail with each. */
const SOURCE = 'src/services/sql'
const TESTS = 'test/services/sql'

export const bugs = [
  {
    name: 'BETWEEN excludes its upper bound',
    file: `${SOURCE}/expressions/predicates.ts`,
    from: "compileComparison('<=', [subject, high]",
    to: "compileComparison('<', [subject, high]",
    tests: [`${TESTS}/edges.test.ts`, `${TESTS}/expressions.test.ts`],
  },
  {
    name: 'a statement takes effect although another came first',
    file: `${SOURCE}/catalog/catalog.ts`,
    from: 'if (base !== catalog.sequence) return catalog',
    to: '',
    tests: [`${TESTS}/server.test.ts`],
  },
  {
    name: 'a new query misses the records that follow its statement',
    file: `${SOURCE}/server/engine.ts`,
    from: 'if (isNewQuery)\n      await this.applications',
    to: 'if (false)\n      await this.applications',
    tests: [`${TESTS}/server.test.ts`],
  },
  {
    name: 'a terminated pull query looks complete',
    file: `${SOURCE}/api/query-routes.ts`,
    from: "stop.signal.aborted && result.kind.endsWith('pull')",
    to: 'false',
    tests: [`${TESTS}/api.test.ts`],
  },
  {
    name: 'a table scan repeats the row between two pages',
    file: 'src/streams/queries/merged-pages.ts',
    from: '?.key}\\0`',
    to: '?.key}`',
    tests: ['test/streams/merged-pages.test.ts'],
  },
  {
    name: 'a pull query skips every record while the registry is away',
    file: `${SOURCE}/server/topic-scan.ts`,
    from: "blameOf(input.error, 'record') !== 'record' || ",
    to: '',
    tests: [`${TESTS}/api.test.ts`],
  },
  {
    name: 'anyone may query the stores of a server',
    file: `${SOURCE}/server/peers.ts`,
    from: '{ onRequest, ...UNDOCUMENTED }',
    to: '{ ...UNDOCUMENTED }',
    tests: [`${TESTS}/server.test.ts`, `${TESTS}/lifecycle.test.ts`],
  },
  {
    name: 'the history stores passwords',
    file: `${SOURCE}/shell/history.ts`,
    from: 'if (!MAY_HOLD_SECRET.test(line))',
    to: 'if (true)',
    tests: [`${TESTS}/terminal.test.ts`],
  },
  {
    name: "a proxy's page with status 404 counts as an unknown schema",
    file: `${SOURCE}/formats/schema-store.ts`,
    from: 'MISSING_CODES.includes(error.errorCode)',
    to: 'error.status === 404',
    tests: [`${TESTS}/problems.test.ts`],
  },
  {
    name: 'a server hides a task that has halted on another',
    file: `${SOURCE}/server/persistent-queries.ts`,
    from: 'return [...this.localProblems, ...elsewhere]',
    to: 'return this.localProblems',
    tests: [`${TESTS}/problems.test.ts`],
  },
  {
    name: 'a decimal is rounded on its way into a column',
    file: `${SOURCE}/types/casts.ts`,
    from: 'toDecimal(to, exactDecimal)',
    to: 'toDecimal(to)',
    tests: [`${TESTS}/exactness.test.ts`],
  },
  {
    name: 'the rows of a table function each get a whole budget',
    file: `${SOURCE}/execution/rows.ts`,
    from: 'startRow: shared === null ? () => own.refill() : () => {},',
    to: 'startRow: () => (shared ?? own).refill(),',
    tests: [`${TESTS}/exactness.test.ts`],
  },
  {
    name: 'a pull query does not wait for records that are being repartitioned',
    file: `${SOURCE}/server/catch-up.ts`,
    from: 'await this.#awaitEnds(this.#internalTopics, deadlineMs)',
    to: '{}',
    tests: [`${TESTS}/warnings.test.ts`],
  },
  {
    name: 'an intersection of character classes is their union',
    file: 'src/services/common/java/regex/parser.ts',
    from: 'operands.every((has)',
    to: 'operands.some((has)',
    tests: ['test/common/java-patterns.test.ts'],
  },
]
