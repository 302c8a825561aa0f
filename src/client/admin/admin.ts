/** `client.admin`: validates each call, and passes it to the operations in this directory. */

import { rule } from '../../common/options.ts'
import type { CallOptions } from '../abort.ts'
import type { Cluster } from '../cluster.ts'
import { warnOfIgnoredFields } from '../ignored-options.ts'
import { copyOptions } from '../options.ts'
import type { PartitionOffset } from '../types.ts'
import { GroupAdmin } from './api/group-admin.ts'
import { AdminRunner, BATCH, CALL, CHANGE, type PartitionSelector } from './api/runner.ts'
import {
  base64,
  bigint,
  checkItem,
  checkItems,
  checkValue,
  configType,
  id,
  principal,
  refuseUndefined,
  shapes,
  texts,
  wholeNumber,
} from './arguments.ts'
import type { BatchOptions, ChangeOptions } from './batch.ts'
import * as controller from './cluster/cluster.ts'
import * as details from './cluster/cluster-details.ts'
import * as features from './cluster/features.ts'
import * as logDirs from './cluster/log-dirs.ts'
import * as usage from './cluster/usage.ts'
import * as configs from './configs.ts'
import * as offsets from './offsets.ts'
import {
  type Acl,
  type AclFilter,
  aclOf,
  bindingOf,
  type NewAcl,
  wireFilterOf,
} from './security/acl-names.ts'
import * as acls from './security/acls.ts'
import * as quotas from './security/quotas.ts'
import * as tokens from './security/tokens.ts'
import * as users from './security/users.ts'
import * as topics from './topics.ts'
import * as transactions from './transactions.ts'
import * as verification from './verification/verify.ts'

export type { PartitionSelector }

/** The default of `transaction.max.timeout.ms`. */
const HANGING_AFTER_MS = 15 * 60_000

/**
 * A method that takes a list sends one request per broker and returns its results in the same order. If items fail, it
 * rejects with an `AdminError` that lists those that failed and those that succeeded.
 */
export class Admin extends GroupAdmin {
  readonly #runner: AdminRunner

  constructor(cluster: Cluster) {
    const runner = new AdminRunner(cluster)
    super(runner)
    this.#runner = runner
  }

  /** Sorted. */
  listTopics(options: CallOptions & { readonly includeInternal?: boolean } = {}): Promise<string[]> {
    return this.#runner.call(
      'listTopics',
      options,
      { ...CALL, includeInternal: rule.boolean },
      async (cluster, options) =>
        (await topics.describeTopics(cluster, null)).flatMap(({ name, isInternal }) =>
          name === null || (isInternal && !options.includeInternal) ? [] : [name],
        ),
    )
  }

  /** Returns each partition's leader, replicas and ISR. `includeElr` adds the eligible leader replicas (KIP-966). */
  describeTopics(
    names: readonly string[],
    options: BatchOptions & { readonly includeElr?: boolean } = {},
  ): Promise<topics.TopicDetails[]> {
    return this.#runner.call(
      'describeTopics',
      options,
      { ...BATCH, includeElr: rule.boolean },
      (cluster, options) =>
        topics.topicDetails(cluster, checkValue('the topic names', names, texts), options),
    )
  }

  /** Omitted counts take the broker's defaults. With `ifNotExists`, an existing topic is not an error. */
  createTopics(
    newTopics: readonly topics.NewTopic[],
    options: topics.CreateTopicsOptions = {},
  ): Promise<topics.CreatedTopic[]> {
    return this.#runner.call(
      'createTopics',
      options,
      { ...CHANGE, ifNotExists: rule.boolean, includeConfigs: rule.boolean },
      async (cluster, options) => {
        const created = await topics.createTopics(
          cluster,
          checkItems('topic', newTopics, shapes.newTopic),
          options,
        )
        const counts = new Map(created.map(({ name, partitions }) => [name, Math.max(1, partitions)]))
        if (!options.validateOnly) await topics.awaitPartitionCounts(cluster, counts)
        return created
      },
    )
  }

  /** Deletes the topics, and waits for the cluster's metadata to drop them. */
  deleteTopics(names: readonly string[], options: BatchOptions = {}): Promise<void> {
    return this.#runner.call('deleteTopics', options, BATCH, async (cluster, options) => {
      const checked = checkValue('the topic names', names, texts)
      await topics.deleteTopics(cluster, checked, options)
      await topics.awaitPartitionCounts(cluster, new Map(checked.map((name) => [name, 0])))
    })
  }

  /** `count` is the new total, not the number to add. Waits for the cluster's metadata to show the new partitions. */
  createPartitions(totals: readonly topics.NewPartitions[], options: ChangeOptions = {}): Promise<void> {
    return this.#runner.call('createPartitions', options, CHANGE, async (cluster, options) => {
      const checked = checkItems('topic', totals, shapes.newPartitions)
      await topics.createPartitions(cluster, checked, options)
      const counts = new Map(checked.map(({ topic, count }) => [topic, count]))
      if (!options.validateOnly) await topics.awaitPartitionCounts(cluster, counts)
    })
  }

  /** Finds each partition's offset at `'earliest'`, `'latest'`, `'maxTimestamp'` or a time. */
  listOffsets(
    partitions: readonly PartitionSelector[],
    at: offsets.OffsetSpec,
    options: offsets.ListOffsetsOptions = {},
  ): Promise<offsets.ListedOffset[]> {
    const rules = {
      ...BATCH,
      isolation: rule.oneOf('read_committed', 'read_uncommitted'),
      includeDelayed: rule.boolean,
    }
    return this.#runner.call('listOffsets', options, rules, async (cluster, options) => {
      checkValue(
        'the position',
        at,
        rule.anyOf(rule.oneOf('earliest', 'latest', 'maxTimestamp'), wholeNumber),
      )
      return offsets.listOffsets(cluster, await this.#runner.expand(partitions, options), at, options)
    })
  }

  /** Deletes the records before each offset, and returns the partitions' new first offsets. */
  deleteRecords(before: readonly PartitionOffset[], options: BatchOptions = {}): Promise<PartitionOffset[]> {
    return this.#runner.call('deleteRecords', options, BATCH, (cluster, options) =>
      offsets.deleteRecords(cluster, checkItems('offset', before, shapes.offset), options),
    )
  }

  /** Returns the configs of topics, brokers or groups. */
  describeConfigs(
    resources: readonly configs.ConfigResource[],
    options: configs.DescribeConfigsOptions = {},
  ): Promise<configs.ResourceConfigs[]> {
    warnOfIgnoredFields(this.#runner.world, 'resource', resources)
    return this.#runner.call(
      'describeConfigs',
      options,
      { ...BATCH, includeSynonyms: rule.boolean },
      (cluster, options) =>
        configs.describeConfigs(cluster, checkItems('resource', resources, shapes.resource), options),
    )
  }

  /** Changes only the named configs. */
  alterConfigs(alterations: readonly configs.ConfigAlteration[], options: ChangeOptions = {}): Promise<void> {
    return this.#runner.call('alterConfigs', options, CHANGE, (cluster, options) =>
      configs.alterConfigs(cluster, checkItems('resource', alterations, shapes.configAlteration), options),
    )
  }

  /** Sets the named configs, and returns all others to their defaults. */
  replaceConfigs(
    replacements: readonly configs.ConfigReplacement[],
    options: ChangeOptions = {},
  ): Promise<void> {
    return this.#runner.call('replaceConfigs', options, CHANGE, (cluster, options) =>
      configs.replaceConfigs(
        cluster,
        checkItems('resource', replacements, shapes.configReplacement),
        options,
      ),
    )
  }

  /** Lists the resources of these types that `describeConfigs` can describe. */
  listConfigResources(
    types: readonly configs.ResourceKind[],
    options: BatchOptions = {},
  ): Promise<configs.ConfigResource[]> {
    return this.#runner.retriedWith(
      'listConfigResources',
      options,
      () => checkValue('the types', types, rule.arrayOf(configType)),
      configs.listConfigResources,
    )
  }

  /** Lists the transactional ids of all coordinators. `durationMs` keeps only transactions that have run for longer. */
  listTransactions(
    options: BatchOptions & transactions.TransactionFilter = {},
  ): Promise<transactions.TransactionListing[]> {
    const filter = {
      states: texts,
      producerIds: rule.arrayOf(bigint),
      durationMs: wholeNumber,
      pattern: rule.text,
    }
    return this.#runner.call('listTransactions', options, { ...BATCH, ...filter }, (cluster, options) =>
      transactions.listAllTransactions(cluster, options, options),
    )
  }

  /** Returns the state, producer and partitions of each transactional id. */
  describeTransactions(
    transactionalIds: readonly string[],
    options: BatchOptions = {},
  ): Promise<transactions.TransactionDescription[]> {
    return this.#runner.call('describeTransactions', options, BATCH, (cluster, options) =>
      transactions.describeTransactions(cluster, checkValue('the ids', transactionalIds, texts), options),
    )
  }

  /** The producers' state on the leaders, or on the replicas on `brokerId`. */
  describeProducers(
    partitions: readonly PartitionSelector[],
    options: BatchOptions & { readonly brokerId?: number | undefined } = {},
  ): Promise<transactions.ActiveProducer[]> {
    return this.#runner.call(
      'describeProducers',
      options,
      { ...BATCH, brokerId: id },
      async (cluster, options) =>
        transactions.describeProducers(cluster, await this.#runner.expand(partitions, options), options),
    )
  }

  /** Aborts the open transaction of each id, and fences its producer. */
  fenceProducers(transactionalIds: readonly string[], options: BatchOptions = {}): Promise<void> {
    return this.#runner.call('fenceProducers', options, BATCH, (cluster, options) =>
      transactions.fenceProducers(cluster, checkValue('the ids', transactionalIds, texts), options),
    )
  }

  /** The open transactions that no coordinator will end and that are idle for `idleMs`, by default 15 minutes. */
  findHangingTransactions(
    partitions: readonly PartitionSelector[],
    options: CallOptions & { readonly idleMs?: number } = {},
  ): Promise<transactions.ActiveProducer[]> {
    return this.#runner.call(
      'findHangingTransactions',
      options,
      { ...CALL, idleMs: wholeNumber },
      async (cluster, options) => {
        const idleMs = options.idleMs ?? HANGING_AFTER_MS
        return transactions.findHangingTransactions(cluster, await this.#runner.expand(partitions, options), {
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
    return this.#runner.call('abortTransaction', options, BATCH, (cluster, options) =>
      transactions.abortTransaction(cluster, checkItem('the producer', producer, shapes.producer), options),
    )
  }

  /** An absent part of the filter matches everything, so the default returns all ACLs. */
  describeAcls(filter: AclFilter = {}, options: BatchOptions = {}): Promise<Acl[]> {
    return this.#runner.retriedWith(
      'describeAcls',
      options,
      () => checkItem('the filter', filter, shapes.aclFilter),
      async (cluster, checked) => (await acls.listAcls(cluster, wireFilterOf(checked))).map(aclOf),
    )
  }

  /** Creates the ACLs. The cluster must have an authorizer. */
  createAcls(newAcls: readonly NewAcl[], options: BatchOptions = {}): Promise<void> {
    return this.#runner.call('createAcls', options, BATCH, (cluster, options) =>
      acls.createBindings(cluster, checkItems('ACL', newAcls, shapes.acl), bindingOf, options),
    )
  }

  /** Returns the deleted ACLs. The filter `{}` matches all. */
  deleteAcls(filters: readonly AclFilter[], options: BatchOptions = {}): Promise<Acl[]> {
    return this.#runner.call('deleteAcls', options, BATCH, async (cluster, options) => {
      const checked = checkItems('filter', filters, shapes.aclFilter)
      refuseUndefined('filter', checked)
      return (await acls.deleteBindings(cluster, checked, wireFilterOf, aclOf, options)).flat()
    })
  }

  /** The SCRAM credentials of all users, or of `user`. */
  describeCredentials(
    options: CallOptions & { readonly user?: string } = {},
  ): Promise<(users.ScramCredential & { readonly iterations: number })[]> {
    return this.#runner.call(
      'describeCredentials',
      options,
      { ...CALL, user: rule.text },
      async (cluster, options) =>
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
    return this.#runner.call('setCredentials', options, BATCH, (cluster, options) =>
      users.setCredentials(cluster, checkItems('credential', credentials, shapes.newCredential), options),
    )
  }

  /** Deletes each user's SCRAM credential for one mechanism. */
  deleteCredentials(
    credentials: readonly users.ScramCredential[],
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#runner.call('deleteCredentials', options, BATCH, (cluster, options) =>
      users.deleteCredentials(cluster, checkItems('credential', credentials, shapes.credential), options),
    )
  }

  /** Like the other token methods, it needs a login with a password, an OAuth token or a certificate. */
  createDelegationToken(
    token: tokens.NewDelegationToken = {},
    options: BatchOptions = {},
  ): Promise<tokens.DelegationToken> {
    return this.#runner.retriedWith(
      'createDelegationToken',
      options,
      () => checkItem('the token', token, shapes.newToken),
      tokens.createToken,
    )
  }

  /** The tokens that the client may see. `owners` also matches requesters and renewers. */
  describeDelegationTokens(
    options: BatchOptions & { readonly owners?: readonly string[] } = {},
  ): Promise<tokens.DelegationToken[]> {
    return this.#runner.retried(
      'describeDelegationTokens',
      options,
      (cluster, options) => tokens.describeTokens(cluster, options.owners),
      { owners: rule.arrayOf(principal) },
    )
  }

  /** Returns the new expiry time. `periodMs` is at most, and by default, `delegation.token.expiry.time.ms`. */
  renewDelegationToken(
    hmac: string,
    options: BatchOptions & { readonly periodMs?: number } = {},
  ): Promise<number> {
    return this.#runner.retried(
      'renewDelegationToken',
      options,
      (cluster, options) =>
        tokens.renewToken(cluster, checkValue('the HMAC', hmac, base64), options.periodMs),
      { periodMs: rule.integer(1, Number.MAX_SAFE_INTEGER) },
    )
  }

  /** Removes the token, or makes it expire after `periodMs`. Returns the new expiry time. */
  expireDelegationToken(
    hmac: string,
    options: BatchOptions & { readonly periodMs?: number } = {},
  ): Promise<number> {
    return this.#runner.retried(
      'expireDelegationToken',
      options,
      (cluster, options) =>
        tokens.expireToken(cluster, checkValue('the HMAC', hmac, base64), options.periodMs),
      { periodMs: wholeNumber },
    )
  }

  /** The quotas of the entities that have at least the parts of `filter`. */
  describeQuotas(
    filter: quotas.QuotaEntity = {},
    options: BatchOptions = {},
  ): Promise<quotas.EntityQuotas[]> {
    return this.#runner.retriedWith(
      'describeQuotas',
      options,
      () => checkItem('the filter', filter, shapes.quotaEntity),
      quotas.listQuotas,
    )
  }

  /** Changes only the quotas that are named. A null value removes one. */
  alterQuotas(alterations: readonly quotas.QuotaAlteration[], options: ChangeOptions = {}): Promise<void> {
    return this.#runner.call('alterQuotas', options, CHANGE, (cluster, options) => {
      const checked = checkItems('alteration', alterations, shapes.quotaAlteration)
      for (const { entity } of checked) checkItem('an entity', entity, shapes.quotaEntity)
      return quotas.alterEntityQuotas(cluster, checked, options)
    })
  }

  /** Reports traffic and storage by topic and principal. Apache Kafka does not have this API. */
  describeUsage(period: usage.UsagePeriod, options: BatchOptions = {}): Promise<usage.UsageReport> {
    return this.#runner.retriedWith(
      'describeUsage',
      options,
      () => copyOptions(period, ['from', 'to']),
      usage.describeUsage,
    )
  }

  /** Starts or cancels reassignments. `listReassignments` reports their progress. */
  alterReassignments(
    reassignments: readonly controller.Reassignment[],
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#runner.call('alterReassignments', options, BATCH, (cluster, options) =>
      controller.alterReassignments(
        cluster,
        checkItems('reassignment', reassignments, shapes.reassignment),
        options,
      ),
    )
  }

  /** Returns the reassignments that are in progress. */
  listReassignments(options: CallOptions = {}): Promise<details.OngoingReassignment[]> {
    return this.#runner.call('listReassignments', options, CALL, details.ongoingReassignments)
  }

  /** Elects the preferred leaders. `unclean` instead gives an offline partition any live replica, which can lose records. */
  electLeaders(
    partitions: readonly PartitionSelector[],
    options: BatchOptions & { readonly unclean?: boolean } = {},
  ): Promise<controller.Election[]> {
    return this.#runner.call(
      'electLeaders',
      options,
      { ...BATCH, unclean: rule.boolean },
      async (cluster, options) =>
        controller.electLeaders(cluster, await this.#runner.expand(partitions, options), options),
    )
  }

  /**
   * Has every replica check its segments, which repairs them where possible, and compares the replicas. A replica that cannot be
   * checked is reported in the result. Apache Kafka does not have this API.
   */
  verifyPartitions(
    partitions: readonly PartitionSelector[],
    options: verification.VerifyOptions = {},
  ): Promise<verification.PartitionVerification[]> {
    return this.#runner.call(
      'verifyPartitions',
      options,
      { ...CALL, onProgress: rule.function, onResult: rule.function },
      async (cluster, options) =>
        verification.verifyPartitions(cluster, await this.#runner.expand(partitions, options), options),
    )
  }

  /** Returns these brokers' log directories, with the size of each replica. */
  describeLogDirs(brokerIds: readonly number[], options: BatchOptions = {}): Promise<logDirs.LogDir[]> {
    return this.#runner.call('describeLogDirs', options, BATCH, (cluster, options) =>
      logDirs.describeLogDirs(cluster, checkValue('the broker ids', brokerIds, rule.arrayOf(id)), options),
    )
  }

  /** Starts to copy replicas to other directories of their brokers. */
  alterReplicaLogDirs(replicas: readonly logDirs.ReplicaLogDir[], options: BatchOptions = {}): Promise<void> {
    return this.#runner.call('alterReplicaLogDirs', options, BATCH, (cluster, options) =>
      logDirs.alterReplicaLogDirs(cluster, checkItems('replica', replicas, shapes.replicaLogDir), options),
    )
  }

  /** Returns each feature's finalized level and supported range. */
  describeFeatures(options: CallOptions = {}): Promise<details.FeatureDetails[]> {
    return this.#runner.call('describeFeatures', options, CALL, details.featureDetails)
  }

  /** Finalizes feature levels. A lower level needs `allowDowngrade`. */
  updateFeatures(updates: readonly features.FeatureUpdate[], options: ChangeOptions = {}): Promise<void> {
    return this.#runner.call('updateFeatures', options, CHANGE, (cluster, options) =>
      features.updateFeatures(cluster, checkItems('update', updates, shapes.featureUpdate), options),
    )
  }

  /** Returns the cluster's id and its brokers. */
  describeCluster(options: CallOptions = {}): Promise<details.ClusterDetails> {
    return this.#runner.call('describeCluster', options, CALL, details.clusterDetails)
  }

  /** Returns the leader, voters and observers of the metadata quorum. */
  describeQuorum(options: CallOptions = {}): Promise<details.QuorumDetails> {
    return this.#runner.call('describeQuorum', options, CALL, details.quorumDetails)
  }

  /** Promotes an observer of the quorum. */
  addVoter(voter: controller.NewVoter, options: BatchOptions = {}): Promise<void> {
    warnOfIgnoredFields(this.#runner.world, 'voter', [voter])
    return this.#runner.retriedWith(
      'addVoter',
      options,
      () => checkItem('the voter', voter, shapes.newVoter),
      controller.addVoter,
    )
  }

  /** Removes a voter from the quorum. `describeQuorum` returns its `directoryId`. */
  removeVoter(
    voter: Pick<controller.NewVoter, 'id' | 'directoryId'>,
    options: BatchOptions = {},
  ): Promise<void> {
    return this.#runner.retriedWith(
      'removeVoter',
      options,
      () => checkItem('the voter', voter, shapes.voter),
      (cluster, checked) => controller.removeVoter(cluster, checked.id, checked.directoryId),
    )
  }

  /** Removes the registration of a broker that will not return. */
  unregisterBroker(brokerId: number, options: BatchOptions = {}): Promise<void> {
    return this.#runner.retried('unregisterBroker', options, (cluster) =>
      controller.unregister(cluster, checkValue('the broker id', brokerId, id)),
    )
  }
}
