/** CheckNode (1016): Sluice's API for `sluice doctor`. It needs no controller, so it responds without a quorum too. */

import { formatAddress, isLoopback } from '../../common/address.ts'
import { listFirst } from '../../common/list-first.ts'
import { COMMIT_WAITS_REMEDY } from '../../common/reports/commit-waits.ts'
import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import { listenerAddress } from '../../coordination/metadata/describe/shared-address.ts'
import { CLUSTER_MIN_ISR, followsDefault } from '../../coordination/metadata/replication-defaults.ts'
import { errorCode } from '../../protocol/errors.ts'
import { checkNode, Findings } from '../../protocol/extensions/check-node.ts'
import { SOFTWARE_VERSION } from '../../protocol/software-version.ts'
import { usesTls } from '../../security/security-protocol.ts'
import { checkAclPatterns, checkQuotaPatterns } from '../checklist/access-checks.ts'
import { checkConfigs, checkVoterCount } from '../checklist/config-checks.ts'
import { checkCertificates, checkDisk, checkLimits } from '../checklist/machine-checks.ts'
import { checkBucket, checkHosts, checkTopics } from '../checklist/metadata-checks.ts'
import { checkPeers } from '../checklist/peer-checks.ts'
import type { Permissions } from '../security/authorizer.ts'
import { needsNamedRight } from './common/access.ts'
import { continueAfter, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'
import { describeHealthError } from './describe-health.ts'

const CLIENTS_LISTED_MAX = 5

function shortClientId(clientId: string | null): string {
  return (clientId ?? '').slice(0, 100)
}

function checkProducerState(findings: Findings, { logs, producerAdmission }: BrokerServices): void {
  const budget = logs.producerBudget
  if (!budget.isForgetting) return
  const client = producerAdmission.busiestClient
  const source =
    client === null
      ? ''
      : ` New producers come from client ${JSON.stringify(shortClientId(client.clientId))} of ${JSON.stringify(client.principal)}.`
  findings.warning(
    'clients',
    `The node remembers ${budget.countEntries()} producers, counted per partition, and has room for ${budget.limits.entriesMax}. It forgets idle ones early, and slows new ones down above half.${source}`,
    'Reuse one producer for many sends, or give the nodes more memory. The warning ends when the idle producers expire, after producer.id.expiration.ms. See docs/reference/resource-limits.md.',
  )
}

function checkCommitWaits(findings: Findings, { groups }: BrokerServices, permissions: Permissions): void {
  const names = [...groups.commitWaits.waitingGroups().keys()]
    .filter((groupId) => permissions.allows('DESCRIBE', 'Group', groupId))
    .map((groupId) => JSON.stringify(shortClientId(groupId)))
  if (names.length === 0) return
  findings.warning(
    'clients',
    `These groups mostly wait for their commits, which delays their records: ${listFirst(names, CLIENTS_LISTED_MAX)}.`,
    COMMIT_WAITS_REMEDY,
  )
}

function checkGateway(findings: Findings, { work }: BrokerServices): void {
  if (!work.isBusyGateway) return
  findings.warning(
    'clients',
    'The node is too busy as the gateway of kafkajs clients, and other brokers could take some of them.',
    'Give each client process its own client id, and run: sluice cluster balance --execute',
  )
}

/** A loopback address is for a tunnel or for the nodes' own machines, and means something else on the caller's. */
function sharedAddressesOf({ config, quorum }: BrokerServices): { address: string; usesTls: boolean }[] {
  return [...config.securityProtocols].flatMap(([name, protocol]) => {
    const address = listenerAddress(quorum.image, config, name)
    return address === null || isLoopback(address.host)
      ? []
      : { address: formatAddress(address), usesTls: usesTls(protocol) }
  })
}

// The findings reveal configs.
export const checkNodeHandler = serve(
  checkNode,
  needsNamedRight('DESCRIBE_CONFIGS', describeHealthError),
  (_request, call, permissions) => {
    const { config, settings, world, tls, logs, quorum, clusterClock } = call.broker
    const directories = logs.describe()
    const wallMs = world.clock.wallMs()

    const node = new Findings()
    checkConfigs(node, config, settings, followsDefault(quorum.image, CLUSTER_MIN_ISR))
    checkCertificates(node, tls, wallMs)
    for (const directory of directories) checkDisk(node, directory)
    checkLimits(node, world, settings, directories.flatMap(({ replicas }) => replicas).length)
    checkProducerState(node, call.broker)
    checkCommitWaits(node, call.broker, permissions)
    checkGateway(node, call.broker)
    if (clusterClock.problem !== null)
      node.error(
        'clocks',
        `The node distrusts its time: ${clusterClock.problem}.`,
        'Synchronize the clock with NTP.',
      )

    const cluster = new Findings()
    const voters = quorum.status.voters.map(({ id }) => id)
    checkVoterCount(cluster, voters.length)
    checkTopics(cluster, quorum.image, settings, (topic) => permissions.allows('DESCRIBE', 'Topic', topic))
    checkAclPatterns(cluster, quorum.image, permissions.allows('DESCRIBE', 'Cluster', CLUSTER_NAME))
    checkQuotaPatterns(cluster, quorum.image)
    checkHosts(cluster, quorum.image, config, voters)
    checkBucket(cluster, quorum.image, config, wallMs)

    continueAfter(call, checkPeers(node, call.broker), () =>
      call.reply({
        ...describeHealthError(null, errorCode.NONE, null),
        softwareVersion: SOFTWARE_VERSION,
        wallMs: world.clock.wallMs(),
        nodeFindings: node.all,
        clusterFindings: cluster.all,
        sharedAddresses: sharedAddressesOf(call.broker),
      }),
    )
  },
)
