/** Upgrades and rolls back while a voter is down, and a client writes. `run` starts this. */
import assert from 'node:assert/strict'
import { externalClient, Load, PARTITIONS, TOPIC, timeStep } from './load.ts'
import { eventually, HOST, Release, SMALL } from './release.ts'

const REFUSAL = /No broker was restarted, because the cluster is not healthy/
const NO_WAIT: string[] = []
const release = await Release.create('rollout')

/** Each number of hours is another pod template. */
const valuesWith = (hours: number | string, rollout = {}) => ({
  security: { exposeUnsecured: true },
  external: { enabled: true, host: HOST },
  resources: SMALL,
  services: { console: { enabled: false } },
  config: { 'log.retention.hours': hours },
  rollout: { healthTimeoutSeconds: 10, ...rollout },
})

/** The next pod of a detached volume stays pending, as after the loss of its machine. */
async function setDetached(id: number, isDetached: boolean): Promise<void> {
  const { volumeName } = (await release.get('pvc', `data-sluice-${id}`)).spec
  await release.kubectl('label', 'node', 'n1', `detached/${volumeName}${isDetached ? '=true' : '-'}`)
}

async function stopFirstVoter(): Promise<void> {
  await setDetached(0, true)
  await release.kubectl('delete', 'pod', 'sluice-0')
}

async function untilRolledOut(): Promise<void> {
  await release.kubectl('rollout', 'status', 'statefulset/sluice', '--timeout=10m')
  await release.untilHealthy()
}

async function assertRefused(change: () => Promise<unknown>): Promise<void> {
  const state = async () => [await release.brokerStates(), (await release.get('statefulset', 'sluice')).spec]
  const before = await state()
  await assert.rejects(change(), REFUSAL)
  assert.deepEqual(await state(), before)
}

async function refuseRollback(): Promise<void> {
  await assertRefused(() => release.helm('rollback', 'sluice', '1'))
  const [, remedy] = /^kubectl (.*)$/m.exec(await release.kubectl('logs', 'job/sluice-pre-rollback'))
  await release.kubectl(...remedy.split(' '))
}

async function repairManually(): Promise<void> {
  const before = await release.brokerStates()
  await release.deploy(valuesWith(2, { policy: 'manual' }), NO_WAIT)
  await release.kubectl('delete', 'pod', 'sluice-0')
  await setDetached(0, false)
  await release.untilHealthy()

  const { updatedReplicas } = (await release.get('statefulset', 'sluice')).status
  assert.equal(updatedReplicas, 1)
  assert.deepEqual({ ...(await release.brokerStates()), 'sluice-0': null }, before)
}

/** Pod 0 fails while pod 2 restarts, which costs the quorum until pod 2 is back. Kubernetes would then stop pod 1. */
async function failDuringRollout(): Promise<void> {
  const before = await release.brokerStates()
  await setDetached(2, true)
  await release.deploy(valuesWith(3), NO_WAIT)
  await eventually('pod 2 has stopped', async () => {
    const { items } = await release.get(
      'pods',
      '--field-selector=metadata.name=sluice-2,status.phase=Pending',
    )
    return items.length > 0
  })
  await stopFirstVoter()
  await setDetached(2, false)

  const { uid } = (await release.get('pod', 'sluice-2')).metadata
  await eventually('pod 2 has held the rollout for several probes', async () => {
    const { items } = await release.get('events', `--field-selector=involvedObject.uid=${uid}`)
    return items.some(({ message, count }) => message.includes('Holding the rollout') && count >= 3)
  })
  assert.deepEqual(await release.brokerStates(), { ...before, 'sluice-0': null, 'sluice-2': null })
}

async function rollBackBadConfig(): Promise<void> {
  const before = await release.brokerStates()
  await release.deploy(valuesWith('never'), NO_WAIT)
  await eventually('pod 2 fails to start', async () => {
    const { items } = await release.get('pods', '--field-selector=metadata.name=sluice-2')
    return items[0]?.status.containerStatuses?.[0].restartCount > 0
  })
  await release.helm('rollback', 'sluice')
  await untilRolledOut()
  assert.equal((await release.brokerStates())['sluice-1'], before['sluice-1'])
}

async function forceUpgrade(): Promise<void> {
  await stopFirstVoter()
  await release.deploy(valuesWith(4, { policy: 'force' }), NO_WAIT)
  await eventually('every pod is replaced', async () => {
    const { metadata, status } = await release.get('statefulset', 'sluice')
    return status.observedGeneration === metadata.generation && status.updatedReplicas === 3
  })
  await setDetached(0, false)
  await untilRolledOut()
}

await timeStep('Install', () => release.deploy(valuesWith(1)))
await release.sluice('topic', 'create', TOPIC, '--partitions', `${PARTITIONS}`)
const load = new Load(externalClient())
const step = (title: string, run: () => Promise<unknown>) => timeStep(title, run, load)

await step('A voter goes down', stopFirstVoter)
await step('Refused upgrade', () => assertRefused(() => release.deploy(valuesWith(2))))
await step('Refused rollback', refuseRollback)
await step('Manual repair', repairManually)
await step('A voter fails during a rollout', failDuringRollout)
await step('The rollout continues', () => setDetached(0, false).then(untilRolledOut))
await step('Rollback of a bad config', rollBackBadConfig)
await step('Forced upgrade', forceUpgrade)
console.log(`OK: all ${await load.verify()} acknowledged records were read`)
await release.uninstall()
