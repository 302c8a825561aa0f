/**
 * What can happen to something that a pipeline depends on. A fault applies to the subjects that have its dependency.
 *
 * `inject` writes the inputs that meet the fault, and returns the function that ends it.
 */
import { renameSync, writeFileSync } from 'node:fs'

const HTML = { status: 200, headers: { 'content-type': 'text/html' }, body: '<html>Please sign in</html>' }
const json = (status, body) => ({ status, body: JSON.stringify(body) })
const outputOf = ({ stage, subject }) => subject.output ?? { cluster: stage.virtual.cluster, topic: 'out' }

/** The subject cannot act for this long, which is enough for the test's own calls. */
const hold = ({ subject }) => subject.process.freeze(1_000)

function serverFaults(dependency: 'registry' | 'search' | 'catalog') {
  const withGate = (change, undo) => async (run) => {
    const gate = run.stage[dependency]
    change(gate)
    await run.subject.clearCaches?.()
    await run.write()
    return () => undo(gate)
  }
  const responding = (override) =>
    withGate(
      (gate) => Object.assign(gate, { override }),
      (gate) => Object.assign(gate, { override: null }),
    )
  return [
    [
      'down',
      withGate(
        (gate) => gate.stop(),
        (gate) => gate.start(),
      ),
    ],
    ['silent', responding('silence')],
    ['over a limit', responding(json(429, { error_code: 42901, message: 'Too many requests' }))],
    ['refusing the login', responding(json(401, { error_code: 40101, message: 'Unauthorized' }))],
    ["a proxy's page", responding(HTML)],
    ["a proxy's 404 page", responding({ ...HTML, status: 404 })],
  ].map(([name, inject]) => ({ dependency, name: `the ${dependency} server is ${name}`, inject }))
}

const failing = (api, code, placeOf) => async (run) => {
  const { cluster, topic } = placeOf(run)
  const fault = cluster.fail(api, { code, topic })
  // A fetch that is already waiting does not meet the fault.
  await run.stage.virtual.pass(1_000)
  await run.write()
  return () => fault.end()
}

const down = (clusterOf) => async (run) => {
  await run.stage.virtual.pass(1_000)
  const seen = await run.observe()
  hold(run)
  await run.write()
  await clusterOf(run).kill(1)
  run.blind(seen)
  return () => clusterOf(run).restart(1)
}

/** Deletes inputs that the subject has not fetched. */
const deleting = (remove) => async (run) => {
  const end = await failing(
    'Fetch',
    'NOT_LEADER_OR_FOLLOWER',
    inputOf,
  )({ ...run, write: () => run.write({ isDeleted: true }) })
  await remove(run.stage, run.inputs)
  await run.write()
  end()
}

const inputOf = ({ stage }) => ({ cluster: stage.virtual.cluster, topic: 'in' })

export const FAULTS = [
  ...serverFaults('registry'),
  ...serverFaults('search'),
  ...serverFaults('catalog'),
  {
    dependency: 'catalog',
    name: 'the table is dropped',
    inject({ stage, write }) {
      stage.lake.table = null
      return write()
    },
  },
  {
    dependency: 'catalog',
    name: 'the catalog is an older copy of itself',
    async inject({ stage: { lake, virtual }, write }) {
      const { table, head } = lake
      await write()
      await virtual.until(() => lake.head !== head)
      lake.table = table
    },
  },
  {
    dependency: 'search',
    name: 'the search server is full',
    async inject({ stage: { searchServer }, write }) {
      const { interceptAction } = searchServer
      const reason =
        'Validation Failed: 1: this action would add [2] total shards, but this cluster has [1000]/[1000] open'
      searchServer.interceptAction = () => ({ status: 400, error: { type: 'validation_exception', reason } })
      await write()
      return () => Object.assign(searchServer, { interceptAction })
    },
  },
  { name: 'the cluster is down', inject: down(({ stage }) => stage.virtual.cluster) },
  { dependency: 'target', name: 'the target cluster is down', inject: down((run) => outputOf(run).cluster) },
  {
    name: 'the cluster is silent',
    async inject({ stage, subject, write }) {
      subject.process.cutOff('brokers')
      await write()
      return () => stage.virtual.heal()
    },
  },
  {
    dependency: 'output',
    name: "the output's disk is full",
    inject: failing('Produce', 'KAFKA_STORAGE_ERROR', outputOf),
  },
  {
    dependency: 'output',
    name: 'the output refuses the user',
    inject: failing('Produce', 'TOPIC_AUTHORIZATION_FAILED', outputOf),
  },
  {
    dependency: 'input',
    name: 'the input refuses the user',
    inject: failing('Fetch', 'TOPIC_AUTHORIZATION_FAILED', inputOf),
  },
  {
    dependency: 'output',
    name: 'a record is over the limit of the output',
    hasBothPolicies: true,
    inject: ({ write }) => write({ bad: 'large' }),
  },
  {
    dependency: 'target',
    name: 'the copy is something else',
    async inject(run) {
      const { stage, subject } = run
      const { admin } = subject.output.client
      hold(run)
      await stage.virtual.run(admin.deleteTopics(['in']))
      await stage.virtual.run(admin.createTopics([{ name: 'in', partitions: 1 }]))
      await stage.virtual.run(subject.output.client.producer().send('in', { key: '-1', value: 'foreign' }))
      await run.write()
      return () => stage.virtual.run(admin.deleteTopics(['in']))
    },
  },
  {
    dependency: 'input',
    name: 'the input is deleted and created again',
    hasBothPolicies: true,
    inject: deleting(async ({ admin }, inputs) => {
      await admin('deleteTopics', ['in'])
      await admin('createTopics', [{ name: 'in', partitions: 1 }])
      for (const input of inputs) input.offset = -1
    }),
  },
  {
    dependency: 'input',
    name: 'the input is truncated',
    hasBothPolicies: true,
    inject: deleting(({ admin }, inputs) =>
      admin('deleteRecords', [{ topic: 'in', partition: 0, offset: inputs.at(-1).offset + 1 }]),
    ),
  },
  {
    dependency: 'input',
    name: 'the input grows',
    // A consumer looks for new partitions every 30 s.
    noticeMs: 45_000,
    async inject({ stage, write }) {
      await stage.admin('createPartitions', [{ topic: 'in', count: 2 }])
      await write({ partition: 1 })
    },
  },
  {
    dependency: 'file',
    name: 'the file is rotated',
    async inject(run) {
      hold(run)
      await run.write()
      renameSync(run.subject.file, `${run.subject.file}.1`)
      await run.write()
    },
  },
  {
    dependency: 'file',
    name: 'the file is truncated',
    async inject(run) {
      hold(run)
      await run.write({ isDeleted: true })
      writeFileSync(run.subject.file, '')
      await run.write()
    },
  },
]

/** It concerns the subjects that decode their input. */
export const MALFORMED = {
  name: 'a record is malformed',
  hasBothPolicies: true,
  inject: ({ write }) => write({ bad: 'malformed' }),
}
