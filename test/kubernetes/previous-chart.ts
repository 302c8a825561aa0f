/** Upgrades a release of the chart 0.2.0, and tries to rename it. `run` starts this. */
import assert from 'node:assert/strict'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { executeSync } from '../support/processes.ts'
import { THIRD_RELEASE } from '../support/releases.ts'
import { timeStep } from './load.ts'
import { Release, SMALL } from './release.ts'

const release = await Release.create('previous')
const values = { resources: SMALL, security: { enabled: true } }
const mounts = {
  extraVolumes: [{ name: 'extra', secret: { secretName: 'extra' } }],
  extraVolumeMounts: [{ name: 'extra', mountPath: '/extra' }],
}
const additions = {
  ...mounts,
  commonLabels: { team: 'data' },
  commonAnnotations: { owner: 'data' },
  podLabels: { tier: 'storage' },
  priorityClassName: 'brokers',
  envFrom: [{ secretRef: { name: 'extra' } }],
  initContainers: [{ name: 'prepare', args: ['true'] }],
  serviceDefaults: { ...mounts, serviceAccount: { create: true } },
  jobs: mounts,
}

async function installPrevious(): Promise<void> {
  const directory = temporaryDirectory('sluice-chart-')
  try {
    const unpack = `git archive ${THIRD_RELEASE} deploy/helm monitoring | tar -x -C ${directory.path}`
    executeSync(['sh', '-c', unpack])
    await release.deploy(values, ['--wait'], `${directory.path}/deploy/helm/sluice`)
  } finally {
    directory.remove()
  }
  await release.shell('sluice topic create orders && echo kept | sluice produce orders')
}

async function assertKept(): Promise<void> {
  assert.equal(await release.shell('timeout 120 sluice consume orders --max 1'), 'kept\n')
}

async function upgrade(): Promise<void> {
  await release.createSecret('extra', { GREETING: 'hello' })
  await release.kubectl('create', 'priorityclass', 'brokers', '--value=1000')
  await release.deploy({ ...values, ...additions })
  assert.equal(await release.shell('echo $GREETING $(cat /extra/GREETING)'), 'hello hello\n')
  await release.deploy({ ...values, ...additions, rollout: { policy: 'manual' } })
  await assertKept()
}

async function upgradeManually(): Promise<void> {
  const before = await release.brokerStates()
  const deploy = () => release.deploy({ rollout: { policy: 'manual' } }, ['--reuse-values'])
  const [remedy] = /kubectl .*'/.exec(await deploy().catch(({ stderr }) => stderr))
  executeSync(['sh', '-c', remedy])
  await deploy()
  assert.deepEqual(await release.brokerStates(), before)
}

async function refuseRenaming(): Promise<void> {
  await assert.rejects(release.deploy({ ...values, nameOverride: 'kafka' }), /the name must stay sluice/)
  await release.uninstall()
  await assert.rejects(release.deploy({ ...values, fullnameOverride: 'kafka' }), /the name must stay sluice/)
}

await timeStep('Install the previous chart', installPrevious)
await timeStep('Upgrade', upgrade)
await timeStep('Roll back', () => release.helm('rollback', 'sluice', '1', '--wait').then(assertKept))
await timeStep('Manual upgrade with the previous values', upgradeManually)
await timeStep('Refused renaming', refuseRenaming)
console.log('OK: the release kept its volumes')
