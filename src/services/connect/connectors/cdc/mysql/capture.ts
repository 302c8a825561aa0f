/** What the snapshot and the stream of one connection share. */

import type { SourceTaskContext } from '../../../api/index.ts'
import type { Database } from '../../jdbc/database/database.ts'
import type { Filters } from '../common/filters.ts'
import type { CaptureHost } from '../common/live-stream.ts'
import type { ChangeQueue } from '../common/queue.ts'
import type { Audit } from './audit/audit.ts'
import type { MysqlConfig } from './config.ts'
import type { Server } from './server.ts'
import type { MysqlEvents } from './source-events.ts'
import type { Tables } from './tables.ts'

export interface Capture {
  readonly config: MysqlConfig
  readonly context: SourceTaskContext
  readonly filters: Filters
  readonly events: MysqlEvents
  readonly queue: ChangeQueue
  readonly host: CaptureHost
  readonly server: Server
  readonly tables: Tables
  readonly audit: Audit
  /** The second connection. It holds the snapshot's lock, and later receives the binlog. */
  readonly replica: Database
}
