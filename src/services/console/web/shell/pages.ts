/** The pages. This list alone decides the navigation and the routes. */

import {
  Cable,
  ChartColumn,
  DatabaseBackup,
  FileBraces,
  Gauge,
  GitCommitHorizontal,
  Grid3x3,
  Layers,
  LayoutDashboard,
  type LucideIcon,
  Puzzle,
  Server,
  ShieldCheck,
  SquareTerminal,
  UserRound,
  Users,
  Workflow,
} from 'lucide-react'
import type { ComponentType } from 'react'
import type { Feature } from '../../api/views.ts'
import { AclsPage } from '../pages/admin/acls.tsx'
import { BackupsPage } from '../pages/admin/backups.tsx'
import { QuotasPage } from '../pages/admin/quotas.tsx'
import { TransactionsPage } from '../pages/admin/transactions.tsx'
import { UsagePage } from '../pages/admin/usage.tsx'
import { UsersPage } from '../pages/admin/users.tsx'
import { BrokerPage, BrokersPage } from '../pages/cluster/brokers.tsx'
import { OverviewPage } from '../pages/cluster/overview.tsx'
import { ReplicasPage } from '../pages/cluster/replicas.tsx'
import { ConnectorPage } from '../pages/connect/connector.tsx'
import { ConnectorsPage } from '../pages/connect/connectors.tsx'
import { PluginPage, PluginsPage } from '../pages/connect/plugins.tsx'
import { GroupPage } from '../pages/groups/group.tsx'
import { GroupsPage } from '../pages/groups/groups.tsx'
import { PipelinesPage } from '../pages/pipelines/graph.tsx'
import { SubjectPage } from '../pages/schemas/subject.tsx'
import { SubjectsPage } from '../pages/schemas/subjects.tsx'
import { SqlPage, SqlTabPage } from '../pages/sql/sql.tsx'
import { TopicPage } from '../pages/topics/topic.tsx'
import { TopicsPage } from '../pages/topics/topics.tsx'

export interface PageDefinition {
  /** The first segment of the path. */
  readonly id: string
  readonly title: string
  readonly icon: LucideIcon
  /** Without any of these features, the page is hidden. */
  readonly features?: readonly Feature[]
  readonly Index: ComponentType
  /** For `/id/name/tab`. */
  readonly Detail?: ComponentType<{ readonly name: string; readonly tab: string }>
}

export function isOffered({ features }: PageDefinition, offered: readonly Feature[]): boolean {
  return features?.some((feature) => offered.includes(feature)) ?? true
}

/** By section of the navigation. */
export const PAGES: Readonly<Record<string, readonly PageDefinition[]>> = {
  Cluster: [
    { id: '', title: 'Overview', icon: LayoutDashboard, Index: OverviewPage },
    { id: 'brokers', title: 'Brokers', icon: Server, Index: BrokersPage, Detail: BrokerPage },
    { id: 'replicas', title: 'Replicas', icon: Grid3x3, Index: ReplicasPage },
  ],
  Data: [
    { id: 'topics', title: 'Topics', icon: Layers, Index: TopicsPage, Detail: TopicPage },
    { id: 'groups', title: 'Groups', icon: Users, Index: GroupsPage, Detail: GroupPage },
    {
      id: 'schemas',
      title: 'Schemas',
      icon: FileBraces,
      features: ['registry'],
      Index: SubjectsPage,
      Detail: SubjectPage,
    },
    { id: 'sql', title: 'SQL', icon: SquareTerminal, features: ['sql'], Index: SqlPage, Detail: SqlTabPage },
    {
      id: 'pipelines',
      title: 'Pipelines',
      icon: Workflow,
      features: ['sql', 'connect'],
      Index: PipelinesPage,
    },
  ],
  Connect: [
    {
      id: 'connectors',
      title: 'Connectors',
      icon: Cable,
      features: ['connect'],
      Index: ConnectorsPage,
      Detail: ConnectorPage,
    },
    {
      id: 'plugins',
      title: 'Plugins',
      icon: Puzzle,
      features: ['connect'],
      Index: PluginsPage,
      Detail: PluginPage,
    },
  ],
  Administration: [
    { id: 'users', title: 'Users', icon: UserRound, Index: UsersPage },
    { id: 'acls', title: 'ACLs', icon: ShieldCheck, Index: AclsPage },
    { id: 'quotas', title: 'Quotas', icon: Gauge, Index: QuotasPage },
    { id: 'transactions', title: 'Transactions', icon: GitCommitHorizontal, Index: TransactionsPage },
    { id: 'backups', title: 'Backups', icon: DatabaseBackup, features: ['backup'], Index: BackupsPage },
    { id: 'usage', title: 'Usage', icon: ChartColumn, features: ['usage'], Index: UsagePage },
  ],
}
