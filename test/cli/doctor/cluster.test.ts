/** Each check of `sluice doctor` fires on a simulated cluster with its fault, and not before. */

import { expect, it, onTestFinished } from 'vitest'
import { compareClocks } from '../../../src/cli/doctor/cluster-check.ts'
import { updateFeatures } from '../../../src/client/admin/cluster/features.ts'
import { openSimulation } from '../../../src/embedded/virtual/open-simulation.ts'
import { Findings } from '../../../src/protocol/extensions/check-node.ts'
import { hostTurn } from '../../../src/runtime/node/timers/host-turn.ts'
import { sluiceIn } from '../simulated-terminal.ts'

/** A simulation has no TLS, key file or HTTP. */
const SKIP = '--skip security,backups --skip monitoring'

async function start(options = {}) {
  const { cluster: world, simulation } = await openSimulation(
    { nodes: 3, topics: ['orders'], ...options },
    hostTurn,
  )
  onTestFinished(() => world.close())
  const sluice = (words) => sluiceIn(world, words)
  const doctor = async (flags = SKIP) => {
    const { output, exitCode } = await sluice(`doctor --json ${flags}`.trim())
    const report = JSON.parse(output)
    return {
      ...report,
      exitCode,
      lines: report.findings.map(
        ({ severity, check, nodeIds, message }) => `${severity} ${check} [${nodeIds}] ${message}`,
      ),
    }
  }
  const restartWith = async (id, configs) => {
    simulation.node(id).ownSettings = configs
    await world.restart(id)
    await world.advance('10s')
  }
  return { world, simulation, sluice, doctor, restartWith }
}

const published = (id, port) => ({
  listeners: `PLAINTEXT://node-${id}:9092,OUTSIDE://node-${id}:${port}`,
  'advertised.listeners': `PLAINTEXT://node-${id}:9092,OUTSIDE://localhost:${port}`,
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
})

const starting = (...texts) => texts.map((text) => expect.stringContaining(text))

it('passes a sound cluster, and lists errors first with their remedies', async () => {
  const { sluice } = await start()
  expect(await sluice(`doctor ${SKIP}`)).toMatchObject({
    exitCode: 0,
    output: 'Ready for production: 0 errors, 0 warnings, 5 skipped\n',
  })
  const { output, exitCode } = await sluice('doctor')
  expect(exitCode).toBe(2)
  expect(output).toMatch(
    /^ERROR security \(nodes 1, 2, 3\): Listener PLAINTEXT has no encryption and no authentication\.\n {2}Use SASL_SSL/,
  )
  expect(output).toMatch(
    /WARNING backups.*WARNING monitoring.*\nNot ready for production: 3 errors, 2 warnings\n$/s,
  )
  expect((await sluice('doctor --skip security')).exitCode).toBe(2)
  expect((await sluice('doctor --skip security --fail-on error')).exitCode).toBe(0)
  expect((await sluice('doctor --fail-on error')).exitCode).toBe(2)
  for (const flags of ['--skip securty', '--config a --profile b', '--bootstrap nowhere:1'])
    expect(await sluice(`doctor ${flags}`)).toMatchObject({
      exitCode: flags.includes('nowhere') ? 4 : 1,
      output: '',
    })
})

it('names the topics that can lose records or stop', async () => {
  const { sluice, doctor } = await start()
  for (const topic of [
    'one -r 1',
    'two -r 2',
    'lax -c min.insync.replicas=1',
    'unclean -c unclean.leader.election.enable=true',
    'fast -c flush.ms=1s',
    'fine -c flush.messages=1 -c unclean.leader.election.enable=false',
  ])
    await sluice(`topic create ${topic}`)
  expect((await doctor()).lines).toEqual([
    'error replication [] A lost disk loses the only replica of one.',
    'error min-isr [] Writes with acks=all to two stop whenever a replica restarts.',
    'error durability [] An unclean election can discard acknowledged records of unclean.',
    'warning replication [] There are only two replicas of two.',
    'warning min-isr [] One replica alone can acknowledge a write to lax.',
    'warning durability [] Records of fast are acknowledged before they are synced.',
  ])
})

it('finds a single node, and an even number of voters', async () => {
  expect((await (await start({ nodes: 1, topics: [] })).doctor()).lines).toEqual(
    starting(
      'error quorum [] The quorum has one voter',
      'error hosts []',
      'default.replication.factor is 1',
      'offsets.topic.replication.factor is 1',
      'warning min-isr [1]',
    ),
  )
  expect((await (await start({ nodes: 4 })).doctor()).lines).toEqual(
    starting('warning quorum [] The quorum has 4 voters, and survives no more failures than with 3'),
  )
})

it('names the one node with a wrong config', async () => {
  const { doctor, restartWith } = await start()
  await restartWith(2, {
    'log.retension.ms': '1',
    'num.io.threads': '8',
    'max.connections': '5001',
    'unclean.leader.election.enable': 'true',
    'log.flush.interval.ms': '1s',
  })
  expect((await doctor()).lines).toEqual(
    starting(
      'error durability [2] unclean',
      'warning config [2] log.retension.ms is unknown',
      'warning durability [2]',
      'warning limits [2]',
    ),
  )
})

it('finds brokers that share a host, declared or not', async () => {
  const { doctor, restartWith } = await start()
  for (const id of [1, 2]) await restartWith(id, published(id, 8001))
  expect((await doctor()).lines).toEqual([])
  await restartWith(2, published(2, 8002))
  expect((await doctor()).lines).toEqual(starting('error hosts [] Brokers 1, 2 share a machine'))
  for (const id of [1, 2]) await restartWith(id, { ...published(id, 8000 + id), 'broker.host.id': 'a' })
  expect((await doctor()).lines).toEqual(
    starting('fewer than 3 hosts', 'several replicas on one host', 'Several voters'),
  )
})

it('advises a cluster on one machine to keep its replicas, and warns of a topic that has lost them', async () => {
  const { sluice, doctor, restartWith } = await start({ topics: [] })
  for (const id of [1, 2, 3]) await restartWith(id, published(id, 8000 + id))
  expect((await doctor()).findings).toMatchObject([
    { check: 'hosts', remedy: expect.stringMatching(/keep the replicas.*sluice doctor --skip hosts$/) },
  ])

  for (const id of [1, 2, 3])
    await restartWith(id, { 'broker.host.id': 'a', 'default.replication.factor': null })
  expect(await sluice('topic create after -p 3')).toMatchObject({
    output: expect.stringContaining('replication factor: 1'),
    errors: expect.stringMatching(/^Warning: Writes to after stop.*3 brokers.*broker.host.id/),
  })
})

it('finds a disk that fills up', async () => {
  const { simulation, doctor } = await start()
  for (const [id, percent] of [
    [1, 15],
    [2, 5],
    [3, 4],
  ])
    simulation.node(id).disk.space = () => ({ totalBytes: 1e12, usableBytes: percent * 1e10 })
  expect((await doctor()).lines).toEqual([
    expect.stringMatching(/^error disk \[3\].* 4 % free/),
    expect.stringMatching(/^warning disk \[2\].* 5 % free/),
  ])
})

it('finds a clock that drifts, and one that has jumped', async () => {
  const { world, simulation, doctor } = await start()
  simulation.node(2).clockErrors.skewMs = 1_500
  expect((await doctor()).lines).toEqual([])
  simulation.node(3).clockErrors.skewMs = -3_500
  expect((await doctor()).lines).toEqual([
    'warning clocks [] The clock of node 2 is 5 s ahead of that of node 3.',
  ])
  simulation.node(3).clockErrors.skewMs = 3_600_000
  await world.advance('10s')
  expect((await doctor()).lines).toEqual(starting('error clocks [3]'))
})

it.each([
  [
    [
      [-9_000, 0],
      [0, 9_000],
    ],
    0,
  ],
  [
    [
      [0, 0],
      [2_000, 2_000],
    ],
    0,
  ],
  [[[60_000, 99_000]], 0],
  [[[61_000, 61_000]], 1],
  [[[-61_000, -61_000]], 1],
])('takes no slow response for a wrong clock: %j', (ranges, count) => {
  const findings = new Findings()
  compareClocks(
    findings,
    ranges.map(([aheadMsMin, aheadMsMax]) => ({ aheadMsMin, aheadMsMax })),
  )
  expect(findings.all).toHaveLength(count)
})

it('finds backups that have stopped', async () => {
  const { sluice, doctor, restartWith } = await start({
    tieredStorage: true,
    configs: { 'backup.enable': true, 'backup.unencrypted.enable': true },
  })
  await sluice('backup create')
  await restartWith(1, { 'backup.enable': null })
  expect((await doctor('--skip security,monitoring')).lines).toEqual([
    expect.stringMatching(/^error backups \[\].*Backups have stopped/),
    ...starting('[1] Backups are off', '[2,3] Backups are not encrypted'),
  ])
})

it('finds a feature level that is not finalized', async () => {
  const { world, sluice, doctor } = await start()
  await world.settled(
    updateFeatures(world.client(), [{ name: 'share.version', level: 0, allowDowngrade: true }]),
  )
  expect((await doctor()).lines).toEqual([
    'warning upgrades [] The brokers support newer levels of share.version.',
  ])
  await sluice('cluster upgrade')
  expect((await doctor()).exitCode).toBe(0)
})

it('reports a node that is down, and never passes one that it could not check', async () => {
  const { world, doctor } = await start()
  world.fail('CheckNode', { code: 'UNKNOWN_SERVER_ERROR', times: 1 })
  expect(await doctor()).toMatchObject({
    exitCode: 1,
    isReady: false,
    findings: [],
    failures: starting('UNKNOWN_SERVER_ERROR'),
  })
  await world.kill(2)
  await world.advance('3s')
  expect(await doctor()).toMatchObject({
    exitCode: 2,
    failures: [],
    notes: [],
    lines: starting('error health [] Node 2 is down', 'under-replicated'),
  })
})

it('needs the right to read configs, and names no hidden topic', async () => {
  const { sluice, doctor } = await start({
    configs: { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': true },
  })
  await sluice('topic create open secret -r 1')
  await sluice('acl add alice --topic secret --operation describe')
  expect((await doctor()).lines).toEqual(starting('replica of open and 1 more.'))
  await sluice('acl add * --cluster --operation describe,cluster-action')
  expect(await doctor('')).toMatchObject({
    exitCode: 1,
    findings: [],
    failures: Array(3).fill(expect.stringContaining('DESCRIBE_CONFIGS')),
  })
})

it('finds an advertised address at which no broker listens', async () => {
  const { doctor, sluice, restartWith } = await start({ topics: [] })
  await restartWith(3, { 'advertised.listeners': 'PLAINTEXT://node-3:1' })
  expect(await doctor()).toMatchObject({
    lines: starting(
      'error health [] Node 3 is impaired',
      'error health [1,2] Cannot replicate from broker 3 at node-3:1',
    ),
    failures: [expect.stringMatching(/^Node 3: .*advertised.listeners/)],
  })
  expect((await sluice(`doctor ${SKIP}`)).output).toContain('2 errors, 0 warnings, 5 skipped, 1 not checked')
})
