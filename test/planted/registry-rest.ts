/** One-line bugs in the Schema Registry, the REST Proxy and what the services share. The named tests must fail with each. */
const SOURCE = 'src/services'
const TESTS = 'test/services'

export const bugs = [
  {
    name: 'a transitive level checks only two versions',
    file: `${SOURCE}/registry/compatibility.ts`,
    from: '? live : live.slice(-1)',
    to: '? live.slice(-2) : live.slice(-1)',
    tests: [`${TESTS}/registry/rules.test.ts`],
  },
  {
    name: 'an id is issued again after a hard delete and compaction',
    file: `${SOURCE}/registry/decide/delete.ts`,
    from: '    records.maxId(context, state.maxId(context)),\n',
    to: '',
    tests: [`${TESTS}/registry/store.test.ts`],
  },
  {
    name: "a new leader decides before it has read its predecessor's writes",
    file: `${SOURCE}/common/fenced-writer.ts`,
    from: "await this.#reader.catchUp(deadline, 'read_uncommitted')",
    to: '',
    tests: [`${TESTS}/registry/failover.test.ts`],
  },
  {
    name: 'a joining instance takes over from a working leader',
    file: `${SOURCE}/common/leader-election.ts`,
    from: 'b.ledGeneration - a.ledGeneration || ',
    to: '',
    tests: [`${TESTS}/registry/failover.test.ts`],
  },
  {
    name: 'an instance still finds an id that it has just deleted through the leader',
    file: `${SOURCE}/registry/store/store.ts`,
    from: 'result.status === 200) await this.refresh()',
    to: 'result.status === 200) void this.refresh()',
    tests: [`${TESTS}/registry/failover.test.ts`],
  },
  {
    name: 'an id is called unknown while the brokers are down',
    file: `${SOURCE}/registry/routes/schemas.ts`,
    from: 'throw isCurrent\n',
    to: 'throw true\n',
    tests: [`${TESTS}/registry/failover.test.ts`],
  },
  {
    name: 'a poll whose client has left loses its records',
    file: `${SOURCE}/rest/v2/consumer-instance.ts`,
    from: 'if (signal.aborted) texts.length = 0',
    to: '',
    tests: [`${TESTS}/rest/consuming.test.ts`],
  },
  {
    name: 'a batch with an invalid value registers the schema of its keys',
    file: `${SOURCE}/rest/v2/produce.ts`,
    from: "const values = await encodeColumn(call, 'value', encoders)",
    to: "const values = await keys.register().then(() => encodeColumn(call, 'value', encoders))",
    tests: [`${TESTS}/rest/producing.test.ts`],
  },
  {
    name: 'a changed password keeps working at the proxy',
    file: `${SOURCE}/common/security/logins.ts`,
    from: ' && clock.monotonicMs() - startMs <= loginLimits.recheckMs',
    to: '',
    tests: [`${TESTS}/rest/callers.test.ts`],
  },
  {
    name: 'the environment turns off the verification of servers',
    file: 'src/runtime/node/http/exchange.ts',
    from: 'rejectUnauthorized: true,',
    to: '',
    tests: [`${TESTS}/common/trust.test.ts`],
  },
]
