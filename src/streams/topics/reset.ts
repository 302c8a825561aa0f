/** Returns an application to its start. Local state needs no cleanup, because it is tied to the ids of the deleted changelogs. */
import { type Client, ClientError } from '../../client/index.ts'
import { TopologyError } from '../errors.ts'
import { describeExisting } from './catalog.ts'
import { droppedTopicOf } from './dropped-records.ts'
import { manifestTopicOf, readManifest } from './manifest.ts'

export interface ResetPlan {
  /** The internal topics to delete. Output topics stay. */
  readonly topics: readonly string[]
  /** Whether there is a group, whose committed offsets are deleted. */
  readonly hasGroup: boolean
}

/** Throws if the application is unknown, or still running. */
export async function planReset(client: Client, applicationId: string): Promise<ResetPlan> {
  const manifestTopic = manifestTopicOf(applicationId)
  if (!(await describeExisting(client.admin, [manifestTopic])).has(manifestTopic))
    throw new TopologyError(`There is no application ${applicationId}: topic ${manifestTopic} does not exist`)

  const [group] = await client.admin.describeGroups([applicationId]).catch((error: unknown) => {
    if (error instanceof ClientError && error.code === 'GROUP_ID_NOT_FOUND') return []
    throw error
  })
  if (group !== undefined && group.members.length > 0)
    throw new TopologyError(
      `Application ${applicationId} has ${group.members.length} running instance(s). Stop them first.`,
    )

  const listed =
    (await readManifest(client, applicationId))?.entries.map(({ topic }) => `${applicationId}-${topic}`) ?? []
  // An application may lack the right to that topic, and then has none.
  const dropped = (await client.admin.listTopics({ includeInternal: true })).filter(
    (name) => name === droppedTopicOf(applicationId),
  )
  return {
    topics: [...(await describeExisting(client.admin, listed)).keys(), ...dropped, manifestTopic],
    hasGroup: group !== undefined,
  }
}

/**
 * The group goes first, because that fails if an instance has started. The manifest goes last, so that a reset can be repeated.
 * `onDeleted` receives the topics of each step, and none for the group. It may throw to stop there.
 */
export async function executeReset(
  { admin }: Client,
  applicationId: string,
  { topics, hasGroup }: ResetPlan,
  onDeleted?: (topics: readonly string[]) => void,
): Promise<void> {
  if (hasGroup) await admin.deleteGroups([applicationId])
  onDeleted?.([])
  if (topics.length > 1) await admin.deleteTopics(topics.slice(0, -1))
  onDeleted?.(topics.slice(0, -1))
  await admin.deleteTopics(topics.slice(-1))
}
