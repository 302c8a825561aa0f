/** What a database's reader offers to verifications and signals while it follows the log. */

import type { Struct } from '../../../api/index.ts'
import type { EventBuilder } from './events.ts'
import type { TableId } from './filters.ts'
import type { IncrementalSnapshots } from './incremental-snapshots.ts'
import type { Ledger } from './ledger.ts'

export interface ListedTable extends TableId {
  /** The server sends only the changes of the rows that match it. */
  readonly rowFilter?: string | null
}

export interface LiveStream<Raw = unknown> {
  readonly snapshots: IncrementalSnapshots<Raw>
  readonly events: EventBuilder
  /** The captured tables. It is called at any time, also while the reader queries the server. */
  listTables(): Promise<readonly ListedTable[]>
  /** The `source` block of a row that an incremental snapshot would send now. */
  sourceOf(table: TableId): Struct
  /** Makes an idle reader look at `snapshots.next`. */
  wake(): void
}

/** The task, as its reader sees it. */
export interface CaptureHost {
  readonly ledger: Ledger
  /** The stream stays attached until the next call, or until the reader ends. */
  attach<Raw>(stream: LiveStream<Raw>): void
}
