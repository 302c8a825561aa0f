/** Sets of tasks. A task is a partition of a subtopology, so these are partition sets with subtopology ids for topic ids. */
import {
  fromList,
  isSameSet,
  noPartitions,
  type PartitionSet,
  type TopicIdPartition,
  toList,
} from '../consumer/partitions.ts'

export type Task = TopicIdPartition
export type TaskSet = PartitionSet

export interface TaskIds {
  readonly subtopologyId: string
  readonly partitions: readonly number[]
}

/** As in Kafka 4.3, there are no warm-up tasks. */
export interface Tasks {
  readonly active: TaskSet
  readonly standby: TaskSet
}

export interface TaskLists {
  readonly activeTasks: readonly TaskIds[]
  readonly standbyTasks: readonly TaskIds[]
}

export const roles = ['active', 'standby'] as const
export type Role = (typeof roles)[number]

export const noTasks: Tasks = { active: noPartitions, standby: noPartitions }

export function byRole(tasksOf: (role: Role) => TaskSet): Tasks {
  return { active: tasksOf('active'), standby: tasksOf('standby') }
}

export function isEmpty({ active, standby }: Tasks): boolean {
  return active.size === 0 && standby.size === 0
}

export function isSameTasks(a: Tasks, b: Tasks): boolean {
  return roles.every((role) => isSameSet(a[role], b[role]))
}

export function fromTaskIds(list: readonly TaskIds[]): TaskSet {
  return fromList(list.map(({ subtopologyId, partitions }) => ({ topicId: subtopologyId, partitions })))
}

export function toTaskIds(tasks: TaskSet): TaskIds[] {
  return toList(tasks).map(({ topicId, partitions }) => ({ subtopologyId: topicId, partitions }))
}

export function fromTaskLists({ activeTasks, standbyTasks }: TaskLists): Tasks {
  return { active: fromTaskIds(activeTasks), standby: fromTaskIds(standbyTasks) }
}

export function toTaskLists({
  active,
  standby,
}: Tasks): TaskLists & { readonly warmupTasks: readonly TaskIds[] } {
  return { activeTasks: toTaskIds(active), standbyTasks: toTaskIds(standby), warmupTasks: [] }
}
