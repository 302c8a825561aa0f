/** The console's API: the input and the output of each endpoint under `/api`. Names are parameters, never part of a path. */

import type { Section } from '../../sql/client/responses.ts'
import type * as connect from './connect.ts'
import type { RecordInput, RecordPosition, RecordView } from './records.ts'
import type { SqlOverview } from './sql.ts'
import type * as views from './views.ts'

type None = Record<string, never>
type Topic = { topic: string }
type Group = { group: string }
type Subject = { subject: string }
type Named = { name: string }
type ConnectorInput = Named & { config: connect.ConnectorConfig }
type ConfigOwner = { type: 'topic' | 'broker'; name: string }
type Credential = { user: string; mechanism: string }

export interface ResetInput extends Group {
  /** Default: every topic with committed offsets. */
  topic?: string | undefined
  partition?: number | undefined
  to: 'earliest' | 'latest' | 'time' | 'offset' | 'shift'
  at?: number | undefined
}

export interface UsageInput {
  /** The first and the last day, in UTC. */
  from: string
  to: string
  by: 'topic' | 'principal' | 'both'
}

/** GET, with the input in the query string. */
export interface Queries {
  features: [None, views.Feature[]]
  cluster: [None, views.ClusterView]
  'cluster/quorum': [None, views.QuorumView]
  'cluster/charts': [None, Record<'throughput' | 'lag' | 'disk', views.Chart>]
  'cluster/placement': [{ search?: string }, views.PlacementView]
  balancer: [None, views.BalancerView]
  configs: [ConfigOwner, views.ConfigView[]]
  topics: [None, views.TopicSummary[]]
  topic: [Topic, views.TopicView]
  'topic/chart': [Topic, views.Chart]
  'topic/explanation': [Topic, views.ExplanationView]
  record: [Topic & RecordPosition, RecordView]
  groups: [None, views.GroupSummary[]]
  group: [Group, views.GroupView]
  'group/chart': [Group, views.Chart]
  'group/explanation': [Group, views.ExplanationView]
  'group/reset-plan': [ResetInput, views.PlannedOffset[]]
  subjects: [None, string[]]
  subject: [Subject, views.SubjectView]
  'subject/version': [Subject & { version: number }, views.SchemaVersion]
  connectors: [None, connect.ConnectorSummary[]]
  connector: [Named, connect.ConnectorView]
  'connector/offsets': [Named, connect.ConnectorOffset[]]
  plugins: [None, connect.PluginSummary[]]
  plugin: [Named, connect.PluginKey[]]
  users: [None, (Credential & { iterations: number })[]]
  acls: [None, views.Acl[]]
  quotas: [None, views.Quota[]]
  transactions: [None, views.TransactionView[]]
  usage: [UsageInput, views.UsageView]
  sql: [None, SqlOverview]
  'sql/query': [{ id: string }, Section[]]
}

/** POST, with the input as JSON. Read-only mode refuses all but the compatibility check. */
export interface Commands {
  'balancer/run': [None, null]
  'balancer/stop': [None, null]
  /** A null value restores the default. */
  'configs/alter': [ConfigOwner & { config: string; value: string | null }, null]
  'topic/create': [
    Topic & {
      partitions?: number | undefined
      replicationFactor?: number | undefined
      configs: Record<string, string>
    },
    null,
  ]
  'topic/add-partitions': [Topic & { count: number }, null]
  'topic/delete': [Topic, null]
  'records/produce': [RecordInput, RecordPosition]
  'records/import': [
    Topic & { lines: readonly string[]; firstLine: number; keepPartition: boolean },
    { count: number },
  ]
  'records/send-back': [
    Topic & { sourceTopic: string; records: readonly RecordPosition[] },
    { count: number },
  ]
  'group/reset': [Group & { offsets: readonly views.PartitionOffset[] }, null]
  'group/delete': [Group, null]
  'subject/check': [Subject & views.SchemaText, { isCompatible: boolean; messages: readonly string[] }]
  'subject/register': [Subject & views.SchemaText, { id: number }]
  'subject/set-compatibility': [Subject & { compatibility: string }, null]
  'subject/delete': [Subject, null]
  'connector/validate': [ConnectorInput, connect.ConfigProblem[]]
  'connector/create': [ConnectorInput, null]
  'connector/update': [ConnectorInput, null]
  'connector/pause': [Named, null]
  'connector/resume': [Named, null]
  'connector/stop': [Named, null]
  'connector/restart': [Named & { onlyFailed: boolean }, null]
  'connector/restart-task': [Named & { task: number }, null]
  'connector/reset-offsets': [Named, null]
  'connector/delete': [Named, null]
  'user/set': [Credential & { password: string }, null]
  'user/delete': [Credential, null]
  'acls/create': [{ acls: readonly views.Acl[] }, null]
  'acl/delete': [views.Acl, null]
  'quota/alter': [views.Quota, null]
  'transaction/abort': [{ transactionalId: string }, null]
}

export interface LoginInput {
  readonly mechanism: views.Mechanism
  readonly username: string
  /** The token for `oauthbearer`. */
  readonly password: string
}

export const CSRF_HEADER = 'x-csrf-token'
/** The `error_code` after which the browser fetches its session again, because the console may have restarted. */
export const STALE_CSRF_TOKEN = 40_310
