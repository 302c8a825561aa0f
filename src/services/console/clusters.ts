/** Reads the configs of each cluster that the console serves. Clusters share no connection, session or service. */

import { messageOf } from '../../common/errors.ts'
import { type PriceList, parsePriceList } from '../../formats/price-list.ts'
import type { RegistryClient } from '../../serde/registry/client.ts'
import { readConfigFile, type ServiceConfig } from '../common/config.ts'
import { registryClientOf } from '../common/registry-client.ts'
import type { ServiceContext } from '../common/service.ts'
import { CLUSTERS_PATH } from './api/constants.ts'
import { CONSOLE_CONFIG } from './config.ts'
import { type CallConnect, loadConnectClient } from './connect/connect-client.ts'
import { consoleLimits } from './limits.ts'
import { type MaskRule, readMaskRules } from './records/masks.ts'
import { loadServiceAddress } from './service-address.ts'
import { type KafkaAccess, kafkaAccess } from './sessions/kafka-access.ts'
import { SqlAccess } from './sessions/sql-access.ts'

export interface ServedCluster {
  readonly name: string
  /** Precedes its pages and its API. Empty for the first cluster. */
  readonly path: string
  readonly access: KafkaAccess
  readonly registry: RegistryClient | null
  readonly connect: CallConnect | null
  readonly sql: SqlAccess | null
  readonly prices: PriceList | null
  readonly isReadOnly: boolean
  readonly masks: readonly MaskRule[]
  /** SQL and Connect read records with their own rights, and know nothing of the masks. */
  readonly guardsServices: boolean
}

const PRICE_FILE = 'usage.price.file'
const LIST = 'additional.clusters'
/** It stands in paths, in the names of cookies and in environment variables. */
const CLUSTER_NAME = /^[a-z\d][a-z\d-]{0,39}$/

function readPrices(config: ServiceConfig): PriceList | null {
  const path = config.get(CONSOLE_CONFIG, PRICE_FILE)
  try {
    return path ? parsePriceList(readConfigFile(path)) : null
  } catch (error) {
    throw new Error(`${PRICE_FILE}: ${path}: ${messageOf(error)}`)
  }
}

/** The restrictions of `first` apply to every cluster. */
async function loadCluster(
  context: ServiceContext,
  name: string,
  first?: ServedCluster,
): Promise<ServedCluster> {
  const { config, world } = context
  const sql = await loadServiceAddress(config, 'sql', 8088)
  const masks = [...(first?.masks ?? []), ...readMaskRules(config)]
  return {
    name,
    path: first ? `${CLUSTERS_PATH}/${name}` : '',
    access: await kafkaAccess(context),
    registry: await registryClientOf(config, world),
    connect: await loadConnectClient(config, world.http),
    sql: sql && new SqlAccess(sql, world),
    prices: readPrices(config),
    isReadOnly: config.get(CONSOLE_CONFIG, 'read.only') || first?.isReadOnly === true,
    masks,
    guardsServices: !config.get(CONSOLE_CONFIG, 'mask.exempt.services') && masks.length > 0,
  }
}

async function loadAdditional(
  context: ServiceContext,
  name: string,
  first: ServedCluster,
): Promise<ServedCluster> {
  const prefix = `cluster.${name}.`
  const config = context.config.under(prefix)
  try {
    if (!config.text('kafka.bootstrap.servers')) throw new Error('kafka.bootstrap.servers: is required')
    // The command line's address and profile belong to the first cluster.
    return await loadCluster({ ...context, config, connection: { bootstrap: [] } }, name, first)
  } catch (error) {
    throw new Error(prefix + messageOf(error), { cause: error })
  }
}

export async function loadClusters(context: ServiceContext): Promise<[ServedCluster, ...ServedCluster[]]> {
  const firstName = context.config.get(CONSOLE_CONFIG, 'cluster.name')
  const names = context.config.get(CONSOLE_CONFIG, LIST)
  if (!names.every((name) => CLUSTER_NAME.test(name)))
    throw new Error(`${LIST}: a name has at most 40 lower-case letters, digits and dashes`)
  if (new Set([firstName, ...names]).size <= names.length) throw new Error(`${LIST}: has a name twice`)
  if (names.length >= consoleLimits.clustersMax)
    throw new Error(`${LIST}: a console serves at most ${consoleLimits.clustersMax} clusters`)

  const first = await loadCluster(context, firstName)
  return [first, ...(await Promise.all(names.map((name) => loadAdditional(context, name, first))))]
}
