/** `client.admin`: validates each call, and passes it to the operations in this directory. */

import { abortable, type CallOptions } from '../abort.ts'
import type { Cluster } from '../cluster.ts'
import { checkOptions, rule } from '../options.ts'
import type { PartitionOffset, TopicPartition } from '../types.ts'
import { type Acl, type AclFilter, aclOf, bindingOf, type NewAcl, wireFilterOf } from './acl-names.ts'
import * as acls from './acls.ts'
import {
  bigint,
  checkItem,
  checkItems,
  checkValue,
  configType,
  id,
  type Rules,
  refuseUndefined,
  shapes,
  texts,
  wholeNumber,
} from './arguments.ts'
import type { BatchOptions, ChangeOptions } from './batch.ts'
import * as controller from './cluster.ts'
import * as details from './cluster-details.ts'
import * as configs from './configs.ts'
import * as features from './features.ts'
import * as groupOffsets from './group-offsets.ts'
import * as groups from './groups.ts'
import * as logDirs from './log-dirs.ts'
import * as offsets from './offsets.ts'
import * as quotas from './quotas.ts'
import * as topics from './topics.ts'
import * as transactions from './transactions.ts'
import * as usage from './usage.ts'
import * as users from './users.ts'

/** A partition, or the name of a topic for all of its partitions. */
export type PartitionSelector = TopicPartition | string

const CALL: Rules = { signal: rule.signal }
const BATCH: Rules = { ...CALL, retryMs: rule.integer(0) }
const CHANGE: Rules = { ...BATCH, validateOnly: rule.boolean }
/** The default of `transaction.max.timeout.ms`. */
const HANGING_AFTER_MS = 15 * 60_000

/**
 * A method that takes a list sends one request per broker and returns its results in the same order. If items fail, it
 * rejects with an `AdminError` that lists those that failed and those that succeeded.
 */
export class Admin {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Sorted. */
  listTopics(options: CallOptions & { readonly includeInternal?: boolean } = {}): Promise<string[]> {
    return this.#call('listTopics', options, { ...CALL, includeInternal: rule.boolean }, async (cluster) =>
      (await topics.describeTopics(cluster, null)).flatMap(({ name, isInternal }) =>
        name === null || (isInternal && !options.includeInternal) ? [] : [name],
      ),
    )
  }

  describeTopics(
    names: readonly string[],
    options: BatchOptions & { readonly includeElr?: boolean } = {},
  ): Promise<topics.TopicDetails[]> {
    return this.#call('describeTopics', options, { ...BATCH, includeElr: rule.boolean }, (cluster) =>
      topics.topicDetails(cluster, checkValue('the topic names', names, texts), options),
    )
  }

  createTopics(
    newTopics: readonly topics.NewTopic[],
    options: topics.CreateTopicsOptions = {},
  ): Promise<topics.CreatedTopic[]> {
    return this.#call('createTopics', options, { ...CHANGE, ifNotExists: rule.boolean }, async (cluster) => {
      const created = await topics.createTopics(
        cluster,
        checkItems('topic', newTopics, shapes.newTopic),
        options,
      )
      const counts = new Map(created.map(({ name, partitions }) => [name, Math.max(1, partitions)]))
      if (!options.validateOnly) await topics.awaitPartitionCounts(cluster, counts)
      return created
    })
  }

  deleteTopics(names: readonly string[], options: BatchOptions = {}): Promise<void> {
    return this.#call('deleteTopics', options, BATCH, async (cluster) => {
      await topics.deleteTopics(cluster, checkValue('the topic names', names, texts), options)
      await topics.awaitPartitionCounts(cluster, new Map(names.map((name) => [name, 0])))
    })
  }

  createPartitions(totals: readonly topics.NewPartitions[], options: ChangeOptions = {}): Promise<void> {
    return this.#call('createPartitions', options, CHANGE, async (cluster) => {
      await topics.createPartitions(cluster, checkItems('topic', totals, shapes.newPartitions), options)
      const counts = new Map(totals.map(({ topic, count }) => [topic, count]))
      if (!options.validateOnly) await topics.awaitPartitionCounts(cluster, counts)
    })
  }

  listOffsets(
    partitions: readonly PartitionSelector[],
    at: offsets.OffsetSpec,
    options: offsets.ListOffsetsOptions = {},
  ): Promise<offsets.ListedOffset[]> {
    const rules = { ...BATCH, isolation: rule.oneOf('read_committed', 'read_uncommitted') }
    return this.#call('listOffsets', options, rules, async (cluster) => {
      checkValue(
        'the position',
        at,
        rule.anyOf(rule.oneOf('earliest', 'latest', 'maxTimestamp'), wholeNumber),
      )
      return offsets.listOffsets(cluster, await this.#expand(partitions, options), at, options)
    })
  }

  /** Deletes the records before each offset, and returns the partitions' new first offsets. */
  deleteRecords(before: readonly PartitionOffset[], options: BatchOptions = {}): Promise<PartitionOffset[]> {
    return this.#call('deleteRecords', options, BATCH, (cluster) =>
      offsets.deleteRecords(cluster, checkItems('offset', before, shapes.offset), options),
    )
  }

  describeConfigs(
    resources: readonly configs.ConfigResource[],
    options: BatchOptions = {},
  ): Promise<configs.ResourceConfigs[]> {
    return this.#call('describeConfigs', options, BATCH, (cluster) =>
      configs.describeConfigs(cluster, checkItems('resource', resources, shapes.resource), options),
    )
  }

  /** Changes only the named configs. */
  alterConfigs(alterations: readonly configs.ConfigAlteration[], options: ChangeOptions = {}): Promise<void> {
    return this.#call('alterConfigs', options, CHANGE, (cluster) =>
      configs.alterConfigs(cluster, checkItems('resource', alterations, shapes.configAlteration), options),
    )
  }

  listConfigResources(
    types: readonly configs.ResourceKind[],
    options: BatchOptions = {},
  ): Promise<configs.ConfigResource[]> {
    return this.#retried('listConfigResources', options, (cluster) =>
      configs.listConfigResources(cluster, checkValue('the types', types, rule.arrayOf(configType))),
    )
  }

  listGroups(options: BatchOptions = {}): Promise<groups.GroupListing[]> {
    return this.#call('listGroups', options, BATCH, (cluster) => groups.listAllGroups(cluster, options))
  }

  /** Describes classic groups and those of KIP-848 alike. */
  describeGroups(groupIds: readonly string[], options: BatchOptions = {}): Promise<groups.GroupDetails[]> {
    return this.#call('describeGroups', options, BATCH, (cluster) =>
      groups.describeGroups(cluster, checkValue('the group ids', groupIds, texts), options),
    )
  }

  deleteGroups(groupIds: readonly string[], options: BatchOptions = {}): Promise<void> {
    return this.#call('deleteGroups', options, BATCH, (cluster) =>
      groups.deleteGroups(cluster, checkValue('the group ids', groupIds, texts), options),
    )
  }

  /** Frees the members' partitions without waiting for their sessions to expire. A live member joins again. */
  removeGroupMembers(
    groupId: string,
    members: readonly groups.MemberIdentity[],
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#call('removeGroupMembers', options, BATCH, (cluster) =>
      groups.removeGroupMembers(
        cluster,
        group(groupId),
        checkItems('member', members, shapes.member),
        options,
      ),
    )
  }

  /** `requireStable` waits for the transactions that have pending offsets. */
  listGroupOffsets(
    groupId: string,
    options: BatchOptions & { readonly requireStable?: boolean } = {},
  ): Promise<PartitionOffset[]> {
    return this.#call('listGroupOffsets', options, { ...BATCH, requireStable: rule.boolean }, (cluster) =>
      groupOffsets.listGroupOffsets(cluster, group(groupId), options),
    )
  }

  /** The committed offsets, each with its distance from the end of the partition. */
  listGroupLag(groupId: string, options: BatchOptions = {}): Promise<groupOffsets.PartitionLag[]> {
    return this.#call('listGroupLag', options, BATCH, (cluster) =>
      groupOffsets.listGroupLag(cluster, group(groupId), options),
    )
  }

  /** The group must have no members. */
  alterGroupOffsets(
    groupId: string,
    positions: readonly PartitionOffset[],
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#call('alterGroupOffsets', options, BATCH, (cluster) =>
      groupOffsets.alterGroupOffsets(
        cluster,
        group(groupId),
        checkItems('offset', positions, shapes.offset),
        options,
      ),
    )
  }

  /** No member may be subscribed to the topics. */
  deleteGroupOffsets(
    groupId: string,
    partitions: readonly PartitionSelector[],
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#call('deleteGroupOffsets', options, BATCH, async (cluster) =>
      groupOffsets.deleteGroupOffsets(
        cluster,
        group(groupId),
        await this.#expand(partitions, options),
        options,
      ),
    )
  }

  listTransactions(
    options: BatchOptions & transactions.TransactionFilter = {},
  ): Promise<transactions.TransactionListing[]> {
    const filter = {
      states: texts,
      producerIds: rule.arrayOf(bigint),
      durationMs: wholeNumber,
      pattern: rule.text,
    }
    return this.#call('listTransactions', options, { ...BATCH, ...filter }, (cluster) =>
      transactions.listAllTransactions(cluster, options, options),
    )
  }

  describeTransactions(
    transactionalIds: readonly string[],
    options: BatchOptions = {},
  ): Promise<transactions.TransactionDescription[]> {
    return this.#call('describeTransactions', options, BATCH, (cluster) =>
      transactions.describeTransactions(cluster, checkValue('the ids', transactionalIds, texts), options),
    )
  }

  /** The producers' state on the leaders, or on the replicas on `brokerId`. */
  describeProducers(
    partitions: readonly PartitionSelector[],
    options: BatchOptions & { readonly brokerId?: number } = {},
  ): Promise<transactions.ActiveProducer[]> {
    return this.#call('describeProducers', options, { ...BATCH, brokerId: id }, async (cluster) =>
      transactions.describeProducers(cluster, await this.#expand(partitions, options), options),
    )
  }

  /** Aborts the open transaction of each id, and fences its producer. */
  fenceProducers(transactionalIds: readonly string[], options: BatchOptions = {}): Promise<void> {
    return this.#call('fenceProducers', options, BATCH, (cluster) =>
      transactions.fenceProducers(cluster, checkValue('the ids', transactionalIds, texts), options),
    )
  }

  /** The open transactions that no coordinator will end and that are idle for `idleMs`, by default 15 minutes. */
  findHangingTransactions(
    partitions: readonly PartitionSelector[],
    options: CallOptions & { readonly idleMs?: number } = {},
  ): Promise<transactions.ActiveProducer[]> {
    return this.#call(
      'findHangingTransactions',
      options,
      { ...CALL, idleMs: wholeNumber },
      async (cluster) => {
        const idleMs = options.idleMs ?? HANGING_AFTER_MS
        return transactions.findHangingTransactions(cluster, await this.#expand(partitions, options), {
          idleMs,
        })
      },
    )
  }

  /** Aborts a hanging transaction in one partition. For any other transaction, use `fenceProducers`. */
  abortTransaction(
    producer: Parameters<typeof transactions.abortTransaction>[1],
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#call('abortTransaction', options, BATCH, (cluster) =>
      transactions.abortTransaction(cluster, checkItem('the producer', producer, shapes.producer), options),
    )
  }

  describeAcls(filter: AclFilter = {}, options: BatchOptions = {}): Promise<Acl[]> {
    return this.#retried('describeAcls', options, async (cluster) =>
      (await acls.listAcls(cluster, wireFilterOf(checkItem('the filter', filter, shapes.aclFilter)))).map(
        aclOf,
      ),
    )
  }

  createAcls(newAcls: readonly NewAcl[], options: BatchOptions = {}): Promise<void> {
    return this.#call('createAcls', options, BATCH, (cluster) =>
      acls.createBindings(cluster, checkItems('ACL', newAcls, shapes.acl), bindingOf, options),
    )
  }

  /** Returns the deleted ACLs. The filter `{}` matches all. */
  deleteAcls(filters: readonly AclFilter[], options: BatchOptions = {}): Promise<Acl[]> {
    return this.#call('deleteAcls', options, BATCH, async (cluster) => {
      refuseUndefined('filter', checkItems('filter', filters, shapes.aclFilter))
      return (await acls.deleteBindings(cluster, filters, wireFilterOf, aclOf, options)).flat()
    })
  }

  /** The SCRAM credentials of all users, or of `user`. */
  describeCredentials(
    options: CallOptions & { readonly user?: string } = {},
  ): Promise<(users.ScramCredential & { readonly iterations: number })[]> {
    return this.#call('describeCredentials', options, { ...CALL, user: rule.text }, async (cluster) =>
      (await users.describeUsers(cluster, options.user)).map((one) => ({
        ...one,
        mechanism: users.nameOfMechanism(one.mechanism),
      })),
    )
  }

  /** Creates users or changes their passwords. Only salted hashes are sent. */
  setCredentials(
    credentials: readonly users.NewScramCredential[],
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#call('setCredentials', options, BATCH, (cluster) =>
      users.setCredentials(cluster, checkItems('credential', credentials, shapes.newCredential), options),
    )
  }

  deleteCredentials(
    credentials: readonly users.ScramCredential[],
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#call('deleteCredentials', options, BATCH, (cluster) =>
      users.deleteCredentials(cluster, checkItems('credential', credentials, shapes.credential), options),
    )
  }

  /** The quotas of the entities that have at least the parts of `filter`. */
  describeQuotas(
    filter: quotas.QuotaEntity = {},
    options: BatchOptions = {},
  ): Promise<quotas.EntityQuotas[]> {
    return this.#retried('describeQuotas', options, (cluster) =>
      quotas.listQuotas(cluster, checkItem('the filter', filter, shapes.quotaEntity)),
    )
  }

  alterQuotas(alterations: readonly quotas.QuotaAlteration[], options: ChangeOptions = {}): Promise<void> {
    return this.#call('alterQuotas', options, CHANGE, (cluster) => {
      for (const { entity } of checkItems('alteration', alterations, shapes.quotaAlteration))
        checkItem('an entity', entity, shapes.quotaEntity)
      return quotas.alterEntityQuotas(cluster, alterations, options)
    })
  }

  describeUsage(period: usage.UsagePeriod, options: BatchOptions = {}): Promise<usage.UsageReport> {
    return this.#retried('describeUsage', options, (cluster) => usage.describeUsage(cluster, period))
  }

  /** Starts or cancels reassignments. `listReassignments` reports their progress. */
  alterReassignments(
    reassignments: readonly controller.Reassignment[],
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#call('alterReassignments', options, BATCH, (cluster) =>
      controller.alterReassignments(
        cluster,
        checkItems('reassignment', reassignments, shapes.reassignment),
        options,
      ),
    )
  }

  listReassignments(options: CallOptions = {}): Promise<details.OngoingReassignment[]> {
    return this.#call('listReassignments', options, CALL, details.ongoingReassignments)
  }

  /** Elects the preferred leaders. `unclean` instead gives an offline partition any live replica, which can lose records. */
  electLeaders(
    partitions: readonly PartitionSelector[],
    options: BatchOptions & { readonly unclean?: boolean } = {},
  ): Promise<controller.Election[]> {
    return this.#call('electLeaders', options, { ...BATCH, unclean: rule.boolean }, async (cluster) =>
      controller.electLeaders(cluster, await this.#expand(partitions, options), options),
    )
  }

  describeLogDirs(brokerIds: readonly number[], options: BatchOptions = {}): Promise<logDirs.LogDir[]> {
    return this.#call('describeLogDirs', options, BATCH, (cluster) =>
      logDirs.describeLogDirs(cluster, checkValue('the broker ids', brokerIds, rule.arrayOf(id)), options),
    )
  }

  /** Starts to copy replicas to other directories of their brokers. */
  alterReplicaLogDirs(replicas: readonly logDirs.ReplicaLogDir[], options: BatchOptions = {}): Promise<void> {
    return this.#call('alterReplicaLogDirs', options, BATCH, (cluster) =>
      logDirs.alterReplicaLogDirs(cluster, checkItems('replica', replicas, shapes.replicaLogDir), options),
    )
  }

  describeFeatures(options: CallOptions = {}): Promise<details.FeatureDetails[]> {
    return this.#call('describeFeatures', options, CALL, details.featureDetails)
  }

  updateFeatures(updates: readonly features.FeatureUpdate[], options: ChangeOptions = {}): Promise<void> {
    return this.#call('updateFeatures', options, CHANGE, (cluster) =>
      features.updateFeatures(cluster, checkItems('update', updates, shapes.featureUpdate), options),
    )
  }

  describeCluster(options: CallOptions = {}): Promise<details.ClusterDetails> {
    return this.#call('describeCluster', options, CALL, details.clusterDetails)
  }

  describeQuorum(options: CallOptions = {}): Promise<details.QuorumDetails> {
    return this.#call('describeQuorum', options, CALL, details.quorumDetails)
  }

  /** Promotes an observer of the quorum. */
  addVoter(voter: controller.NewVoter, options: BatchOptions = {}): Promise<void> {
    return this.#retried('addVoter', options, (cluster) =>
      controller.addVoter(cluster, checkItem('the voter', voter, shapes.newVoter)),
    )
  }

  removeVoter(
    voter: Pick<controller.NewVoter, 'id' | 'directoryId'>,
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#retried('removeVoter', options, (cluster) =>
      controller.removeVoter(cluster, checkItem('the voter', voter, shapes.voter).id, voter.directoryId),
    )
  }

  /** Removes the registration of a broker that will not return. */
  unregisterBroker(brokerId: number, options: BatchOptions = {}): Promise<void> {
    return this.#retried('unregisterBroker', options, (cluster) =>
      controller.unregister(cluster, checkValue('the broker id', brokerId, id)),
    )
  }

  async #call<T>(
    method: string,
    options: CallOptions,
    rules: Rules,
    work: (cluster: Cluster) => Promise<T>,
  ): Promise<T> {
    checkOptions<object>(`admin.${method}`, options, rules)
    options.signal?.throwIfAborted()
    return abortable(work(this.#cluster), options.signal)
  }

  #retried<T>(method: string, options: BatchOptions, attempt: (cluster: Cluster) => Promise<T>): Promise<T> {
    return this.#call(method, options, BATCH, (cluster) =>
      cluster.retrying(() => attempt(cluster), options.retryMs, options.signal),
    )
  }

  async #expand(selectors: readonly PartitionSelector[], options: BatchOptions): Promise<TopicPartition[]> {
    const names = checkValue('the partitions', selectors, rule.array).filter((one) => typeof one === 'string')
    checkItems(
      'partition',
      selectors.filter((one) => typeof one !== 'string'),
      shapes.partition,
    )
    const found = await topics.topicDetails(this.#cluster, [...new Set(names)], options)
    const described = new Map(found.map((one) => [one.name, one.partitions]))
    return selectors.flatMap((one) =>
      typeof one === 'string'
        ? (described.get(one) ?? []).map(({ partition }) => ({ topic: one, partition }))
        : [one],
    )
  }
}

function group(groupId: string): string {
  return checkValue('the group id', groupId, rule.text)
}
