/** A catalog holds the current metadata of the connector's table, and replaces it atomically. */
import type { Properties } from '../../../api/index.ts'
import type { Layout, Metadata, Snapshot, SnapshotId, TableSchema } from '../format/metadata.ts'
import type { Storage } from './storage.ts'

export interface NewSchema {
  readonly schema: TableSchema
  readonly lastColumnId: number
}

export interface Change {
  readonly newSchema?: NewSchema
  /** The new head of the main branch. */
  readonly snapshot?: Snapshot
  readonly expired?: readonly SnapshotId[]
  readonly properties?: Properties
}

export interface TableVersion {
  readonly metadata: Metadata
  readonly storage: Storage
  /**
   * Applies the change unless a conflicting one has followed this version, and returns false for a conflict. Only the next `load`
   * proves the outcome. After a rejection, the change may still be applied at any later time.
   */
  commit(change: Change): Promise<boolean>
}

export interface Catalog {
  /** Null if the table does not exist. */
  load(): Promise<TableVersion | null>
  /** Does nothing if the table exists. The catalog may assign other field ids. */
  create(layout: Layout & NewSchema, properties: Properties): Promise<void>
}
