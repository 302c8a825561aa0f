/** The checks of the production checklist that need only a node's configs. They apply to a running node and to a file alike. */
import { MIN_ISR_CONFIG } from '../../common/reports/restart-impact.ts'
import { parseAuthorizerConfig } from '../../coordination/configs/authorizer-config.ts'
import { relaxesFlushing } from '../../coordination/configs/flush-policy.ts'
import { brokerConfigWarning, isIrrelevantConfig } from '../../coordination/configs/unsupported-configs.ts'
import { DEFAULT_REPLICAS } from '../../coordination/metadata/config-layers.ts'
import type { Findings } from '../../protocol/extensions/check-node.ts'
import { ANONYMOUS, usesSasl, usesTls } from '../../security/security-protocol.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Settings } from '../config/settings.ts'
import { tlsSettings } from '../config/tls-settings.ts'

const REPLICATION_FACTORS = [
  'default.replication.factor',
  'offsets.topic.replication.factor',
  'transaction.state.log.replication.factor',
  'share.coordinator.state.topic.replication.factor',
]
const MIN_ISRS = [MIN_ISR_CONFIG, 'transaction.state.log.min.isr', 'share.coordinator.state.topic.min.isr']

/** Unset, these configs follow the size of the cluster. */
function checkTopicDefaults(findings: Findings, settings: Settings, isMinIsrDefault: boolean): void {
  const below = (names: readonly string[], min: number): string[] =>
    names.filter((name) => settings.isConfigured(name) && settings.number(name) < min)
  for (const name of below(REPLICATION_FACTORS, DEFAULT_REPLICAS))
    findings.warning(
      'replication',
      `${name} is ${settings.number(name)}.`,
      'Remove it, so that it follows the size of the cluster.',
    )
  for (const name of below(MIN_ISRS, 2).filter((one) => one !== MIN_ISR_CONFIG || !isMinIsrDefault))
    findings.warning(
      'min-isr',
      `${name} is 1, so one replica alone can acknowledge a write.`,
      name === MIN_ISR_CONFIG
        ? `Set it to 2. A running cluster stores it: sluice config alter '' -t broker --set ${name}=2`
        : 'Remove it, or set it to 2.',
    )
}

function checkDurability(findings: Findings, config: BrokerConfig, settings: Settings): void {
  if (settings.boolean('unclean.leader.election.enable'))
    findings.error(
      'durability',
      'unclean.leader.election.enable is true, so an election can discard acknowledged records.',
      'Remove it. In an emergency, use: sluice partition elect-leader TOPIC --unclean',
    )
  if (relaxesFlushing(new Map(), settings.layers))
    findings.warning(
      'durability',
      'Records are acknowledged before they are synced, so a power loss of all replicas loses some.',
      'Remove log.flush.interval.messages and log.flush.interval.ms.',
    )
  for (const directory of dataDirectories(config))
    if (/^\/(tmp|dev\/shm)(\/|$)/.test(directory))
      findings.error(
        'durability',
        `The system may delete the files in ${directory}.`,
        'Stop the node, move the directory to a permanent place such as /var/lib/sluice, and change log.dirs.',
      )
}

function checkListeners(findings: Findings, { securityProtocols, statics, quorum }: BrokerConfig): void {
  for (const [name, protocol] of securityProtocols) {
    const tls = usesTls(protocol) ? tlsSettings(statics, name, protocol) : null
    const hasLogin = usesSasl(protocol) || (tls?.ok === true && tls.value.clientAuth === 'required')
    const missing = [...(tls === null ? ['encryption'] : []), ...(hasLogin ? [] : ['authentication'])]
    if (missing.length > 0)
      findings.error(
        'security',
        `Listener ${name} has no ${missing.join(' and no ')}.`,
        'Use SASL_SSL, or SSL with ssl.client.auth=required. See docs/secure/security.md.',
      )
  }
  if (quorum.listener !== null && (quorum.tls === null || quorum.tlsMode !== 'require'))
    findings.error(
      'security',
      'The quorum listener does not authenticate its peers, which can change users and ACLs.',
      `Map ${quorum.listenerName} to SSL, and then remove controller.quorum.tls.mode. See docs/secure/tls.md.`,
    )
}

function checkAuthorizer(findings: Findings, { statics }: BrokerConfig, settings: Settings): void {
  const { policy } = parseAuthorizerConfig(statics)
  if (policy === null)
    findings.error(
      'security',
      'There is no authorizer, so every client has full access.',
      'Put the nodes and an administrator in super.users, or they are locked out. Then set authorizer.class.name, and create ACLs. See docs/secure/acls.md.',
    )
  if (policy?.allowsEveryoneIfNoAcl)
    findings.error(
      'security',
      'Every client has full access to each resource that has no ACL.',
      'Create the missing ACLs, and remove allow.everyone.if.no.acl.found.',
    )
  if (policy?.superUsers.has(ANONYMOUS))
    findings.error(
      'security',
      'A client without a login is a super user.',
      `Once the nodes and all clients log in, remove ${ANONYMOUS} from super.users.`,
    )
  if (settings.boolean('security.downgrade.enable'))
    findings.warning(
      'security',
      'The node would start even if its security configs were missing.',
      'Remove security.downgrade.enable.',
    )
}

function checkBroker(findings: Findings, { objectStore, backupKey }: BrokerConfig, settings: Settings): void {
  if (objectStore === null || !settings.boolean('backup.enable'))
    findings.warning(
      'backups',
      'Backups are off, so nothing can bring back a deleted topic or a lost cluster.',
      'Set object.store.url, backup.enable and backup.key.file on every broker. See docs/operate/backup.md.',
    )
  else if (backupKey === null)
    findings.warning(
      'backups',
      "Backups are not encrypted, and lack the users' credentials.",
      'Set backup.key.file on every broker. See docs/operate/backup.md.',
    )
}

export function dataDirectories({ logDirectories, metadataLogDirectory }: BrokerConfig): string[] {
  return [...new Set([...logDirectories, ...(metadataLogDirectory === null ? [] : [metadataLogDirectory])])]
}

export function checkVoterCount(findings: Findings, count: number): void {
  if (count < 3)
    findings.error(
      'quorum',
      `The quorum has ${count === 1 ? 'one voter' : 'two voters'}, so the cluster stops when one is down.`,
      'Run three voters. In a running cluster, add them with: sluice node add ID HOST:PORT',
    )
  else if (count % 2 === 0)
    findings.warning(
      'quorum',
      `The quorum has ${count} voters, and survives no more failures than with ${count - 1}.`,
      'Run three or five voters. Further nodes can be brokers alone.',
    )
}

/** A running cluster stores its default minimum ISR, which then looks configured. */
export function checkConfigs(
  findings: Findings,
  config: BrokerConfig,
  settings: Settings,
  isMinIsrDefault = false,
): void {
  for (const [name, value] of config.statics) {
    const warning = isIrrelevantConfig(name) ? null : brokerConfigWarning(name, value)
    if (warning !== null) findings.warning('config', warning, 'Correct or remove it.')
  }
  checkTopicDefaults(findings, settings, isMinIsrDefault && !config.statics.has(MIN_ISR_CONFIG))
  checkDurability(findings, config, settings)
  checkListeners(findings, config)
  checkAuthorizer(findings, config, settings)
  if (config.quorum.roles.includes('broker')) checkBroker(findings, config, settings)
  if (config.observability === null)
    findings.warning(
      'monitoring',
      'Metrics and health checks are not served.',
      'Set observability.listener, and load the alerts. See docs/operate/monitoring.md.',
    )
}
