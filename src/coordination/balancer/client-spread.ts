/** Finds the gateways that are too busy, and plans to spread their clients. Only an operator executes that plan, because it moves running clients. */
import {
  type GatewayTable,
  gatewayShares,
  gatewayTable,
  spreadEvenly,
  spreadsClients,
  tableRecords,
} from '../metadata/gateway-table.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { type BrokerWork, BUSY_SHARE, totalOf } from './work-history.ts'

/** Whether the broker has had no room for a whole interval, mostly because of its gateway's clients, and others could take some of them. */
export function isBusyGateway(
  image: MetadataImage,
  brokerId: number,
  work: ReadonlyMap<number, BrokerWork>,
): boolean {
  const own = work.get(brokerId)
  if (own === undefined || own.steadyBusyShare < BUSY_SHARE) return false
  const topics = [...own.peak.values()]
  const gatewayWork = topics.reduce((sum, topic) => sum + topic.gatewayWrites + topic.gatewayReads, 0)
  if (2 * gatewayWork <= topics.reduce((sum, topic) => sum + totalOf(topic), 0)) return false

  const table = gatewayTable(image)
  const shareIn = (slots: GatewayTable): number => gatewayShares(slots).get(brokerId) ?? 0
  return shareIn(spreadEvenly(table, image)) < shareIn(table)
}

/** The table that `sluice cluster balance --execute` records. `work` is by broker id. */
export function plannedTable(image: MetadataImage, work: ReadonlyMap<number, BrokerWork>): GatewayTable {
  const table = gatewayTable(image)
  const isNeeded = spreadsClients(image, table) || work.keys().some((id) => isBusyGateway(image, id, work))
  return isNeeded ? spreadEvenly(table, image) : table
}

export function spreadRecords(image: MetadataImage, work: ReadonlyMap<number, BrokerWork>): MetadataRecord[] {
  const planned = plannedTable(image, work)
  return planned.join() === gatewayTable(image).join() ? [] : tableRecords(image, planned)
}
