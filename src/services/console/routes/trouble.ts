/** What needs attention beside the health of the brokers: topics, disks, groups, connectors, queries, and services that do not respond. */

import { messageOf } from '../../../common/errors.ts'
import { corruptionRemedy, corruptionText } from '../../../common/reports/corruption.ts'
import { countOf } from '../../../formats/amounts.ts'
import type { DescribeHealthResponse } from '../../../protocol/extensions/describe-health.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import type { SqlClient } from '../../sql/console-entry.ts'
import { VOLUME_WARNING_SHARE } from '../api/constants.ts'
import type { TopicView, Trouble } from '../api/views.ts'
import type { Connectors } from '../connect/connectors.ts'
import { attempt, mapConsoleError, UnreachableServiceError } from '../errors.ts'
import { connectorAttention, queryAttention } from '../monitoring/attention.ts'
import type { Session } from '../sessions/session.ts'
import { fetchOverview } from './query-problems.ts'
import type { Router } from './router.ts'

export interface TroubleSources {
  readonly registry: RegistryClient | null
  readonly connectors: Connectors | null
  readonly sql: SqlClient | null
  /** It is set where the services are optional, so one that is not running is only mentioned. */
  readonly hint: string | undefined
}

function clusterWarning(message: string): Trouble {
  return { kind: 'cluster', name: '', severity: 'warning', message }
}

function topicTrouble({ name, partitionCount, offlineCount, notWritableCount }: TopicView): Trouble[] {
  const share = (count: number): string => `${count} of ${partitionCount} partitions`
  const problems = [
    ...(offlineCount > 0 ? [`Offline: ${share(offlineCount)}.`] : []),
    ...(notWritableCount > 0 ? [`Not writable with acks=all: ${share(notWritableCount)}.`] : []),
  ]
  return problems.length === 0 ? [] : [{ kind: 'topic', name, severity: 'bad', message: problems.join(' ') }]
}

/** The topics of each impairment that concerns single partitions, such as a leader that waits for another node. */
function impairedTopics(health: DescribeHealthResponse | null): Trouble[] {
  return (health?.nodes ?? []).flatMap(({ nodeId, impairments }) =>
    impairments.flatMap(({ cause, message }) => {
      const listed = health?.impairedPartitions.filter(
        (one) => one.brokerId === nodeId && one.cause === cause,
      )
      return [...new Set(listed?.map(({ topic }) => topic))].map(
        (name): Trouble => ({
          kind: 'topic',
          name,
          severity: 'bad',
          message: `Node ${nodeId} is impaired: ${message}.`,
        }),
      )
    }),
  )
}

async function brokerTrouble({ monitor }: Session): Promise<Trouble[]> {
  const [snapshot, reading] = await Promise.all([monitor.topics.get(), monitor.health.get()])
  // The verdict says why there is none.
  const verdict = 'value' in reading ? reading.value : null
  const health = verdict?.report ?? null
  const disks = snapshot.brokers.flatMap(({ id, totalBytes, usableBytes }): Trouble[] => {
    const share = totalBytes === null || usableBytes === null ? 0 : 1 - usableBytes / totalBytes
    const message = `Its disks are ${Math.floor(share * 100)} % full.`
    return share > VOLUME_WARNING_SHARE
      ? [{ kind: 'broker', name: String(id), severity: 'warning', message }]
      : []
  })
  const warnings = (verdict?.warnings ?? []).map(clusterWarning)
  const corrupt = (health?.corruptions ?? []).map(
    (one): Trouble => ({
      kind: 'topic',
      name: one.topic,
      severity: one.state === 'repairing' ? 'warning' : 'bad',
      message: `${corruptionText(one.brokerId, one)}. ${corruptionRemedy(one)}`,
    }),
  )
  return [
    ...snapshot.topics.flatMap(topicTrouble),
    ...impairedTopics(health),
    ...corrupt,
    ...disks,
    ...warnings,
  ]
}

async function groupTrouble({ monitor }: Session): Promise<Trouble[]> {
  const reading = await attempt(monitor.groups.get())
  if (!('value' in reading)) return [clusterWarning(`The groups could not be checked: ${reading.reason}`)]

  const stuck = reading.value.flatMap(({ groupId: name, stuck }): Trouble[] =>
    stuck === null
      ? []
      : [
          {
            kind: 'group',
            name,
            severity: stuck.cause === 'failing' ? 'bad' : 'warning',
            message: `It ${stuck.message}.`,
          },
        ],
  )
  const unknownCount = reading.value.filter(({ unknownBecause }) => unknownBecause === 'unavailable').length
  return unknownCount === 0
    ? stuck
    : [...stuck, clusterWarning(`The lag of ${countOf(unknownCount, 'group')} could not be checked.`)]
}

async function connectorTrouble(
  connectors: Connectors,
  maySeeRecords: Promise<boolean>,
  nowMs: number,
): Promise<Trouble[]> {
  return (await connectors.list(await maySeeRecords)).flatMap((connector): Trouble[] => {
    const attention = connectorAttention(connector, nowMs)
    return attention === null ? [] : [{ kind: 'connector', name: connector.name, ...attention }]
  })
}

async function queryTrouble(
  sql: SqlClient,
  maySeeRecords: Promise<boolean>,
  nowMs: number,
): Promise<Trouble[]> {
  const { queries } = await fetchOverview(sql, await maySeeRecords)
  return queries.flatMap((query): Trouble[] => {
    const attention = query.queryType === 'PERSISTENT' ? queryAttention(query, nowMs) : null
    return attention === null ? [] : [{ kind: 'query', name: query.id, ...attention }]
  })
}

export function addTroubleRoute(router: Router, { registry, connectors, sql, hint }: TroubleSources): void {
  const ask = async (name: string, trouble: Promise<Trouble[]> | null | false): Promise<Trouble[]> => {
    try {
      return (await trouble) || []
    } catch (error) {
      const message = messageOf(error)
      if (!hint || !(mapConsoleError(error) instanceof UnreachableServiceError))
        return [{ kind: 'service', name, severity: 'bad', message }]
      return [{ kind: 'service', name, severity: 'info', message: `It is not reachable. ${hint}` }]
    }
  }

  router.requiring('request')('cluster/trouble', async ({ session }) => {
    const maySeeServices =
      (connectors !== null || sql !== null) && (await session.rights.hasOnCluster('DESCRIBE_CONFIGS'))
    const nowMs = session.clock.wallMs()
    const found = await Promise.all([
      ask(
        'Connect',
        maySeeServices && connectors && connectorTrouble(connectors, router.maySeeRecords(session), nowMs),
      ),
      ask('SQL', maySeeServices && sql && queryTrouble(sql, router.maySeeRecords(session), nowMs)),
      ask('Schema Registry', registry?.listSchemaTypes().then(() => []) ?? null),
      brokerTrouble(session),
      groupTrouble(session),
    ])
    const unchecked = Object.entries({ Connect: connectors, SQL: sql }).flatMap(
      ([name, service]): Trouble[] =>
        service && !maySeeServices
          ? [
              {
                kind: 'service',
                name,
                severity: 'info',
                message: 'You need DESCRIBE_CONFIGS on the cluster to see its problems.',
              },
            ]
          : [],
    )
    return [...found.flat(), ...unchecked]
  })
}
