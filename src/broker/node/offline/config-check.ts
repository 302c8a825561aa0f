/** `sluice doctor --config`: loads a config and its key stores as a start would, but opens no port and writes nothing. */
import { messageOf } from '../../../common/errors.ts'
import { emptyImage } from '../../../coordination/metadata/image/image.ts'
import { type Finding, Findings } from '../../../protocol/extensions/check-node.ts'
import { MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import type { World } from '../../../runtime/world.ts'
import { checkConfigs, checkVoterCount, dataDirectories } from '../../checklist/config-checks.ts'
import { checkCertificates, checkDisk, checkLimits } from '../../checklist/machine-checks.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { loadConfig } from '../../config/load-config.ts'
import { Settings } from '../../config/settings.ts'
import type { ConfigSources } from '../../config/sources/config-sources.ts'
import { AuditLog } from '../../security/audit-log.ts'
import { Authorizer } from '../../security/authorizer.ts'
import { openSecurity } from '../assembly/node-security.ts'

const REFUSED = 'Correct it: the node would refuse to start.'

function checkVoters(findings: Findings, { quorum }: BrokerConfig): void {
  // Bootstrap servers need not list every voter.
  if (quorum.bootstrapServers.length > 0) return
  checkVoterCount(findings, quorum.voters.length)
  if (new Set(quorum.voters.map(({ host }) => host)).size < quorum.voters.length)
    findings.error(
      'hosts',
      'Several voters run on one host, so the quorum may not survive its loss.',
      'Give each voter its own machine.',
    )
}

async function checkStores(
  findings: Findings,
  config: BrokerConfig,
  settings: Settings,
  world: World,
): Promise<void> {
  const metrics = new MetricsRegistry()
  const audit = new AuditLog(world.clock, world.log, metrics)
  try {
    const image = () => emptyImage
    const authorizer = new Authorizer(new Map(), image, audit)
    const security = await openSecurity({ config, world, metrics, settings, audit, authorizer, image })
    checkCertificates(findings, security.tls, world.clock.wallMs())
    security.close()
  } catch (error) {
    findings.error('certificates', messageOf(error), REFUSED)
  }
}

/** A first start would create the directory on the disk of its parent. */
function nearestExisting(world: World, path: string): string {
  const parent = path.replace(/[^/]+\/*$/, '') || '.'
  return parent === path || world.disk.status(path) !== null ? path : nearestExisting(world, parent)
}

/** Throws if the config is invalid, because the other checks then cannot run. */
export async function checkOffline(
  sources: ConfigSources,
  world: World,
  isWritable: (directory: string) => boolean,
): Promise<Finding[]> {
  const loaded = loadConfig(sources, world.container)
  if (!loaded.ok) throw new Error(['the node would refuse to start:', ...loaded.problems].join('\n  '))

  const { config } = loaded
  const settings = new Settings(config.nodeId, config.statics)
  const findings = new Findings()
  checkConfigs(findings, config, settings)
  checkVoters(findings, config)
  await checkStores(findings, config, settings, world)
  for (const path of dataDirectories(config)) {
    const existing = nearestExisting(world, path)
    if (!isWritable(existing))
      findings.error(
        'disk',
        `This user cannot write to ${path}.`,
        'Create the directory, and give it to the user that runs the node.',
      )
    const space = world.disk.space(existing)
    if (space !== null) checkDisk(findings, { path, ...space })
  }
  checkLimits(findings, world, settings, 0)
  return findings.all
}
