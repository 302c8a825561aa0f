/** The state of backups, and their restore points. */

import { ArchiveRestore, Plus } from 'lucide-react'
import type { BackupView, RestorePointView } from '../../../api/views.ts'
import { command, useApi } from '../../lib/api.ts'
import { bytes, count, duration, localTime, visible } from '../../lib/format.ts'
import { Button } from '../../ui/controls.tsx'
import { Action, Dialog, FormDialog, openDialog } from '../../ui/dialogs.tsx'
import { Badge, Card, Figures, Page } from '../../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

const COLUMNS: readonly Column<RestorePointView>[] = [
  { title: 'Time', value: ({ timeMs }) => timeMs, cell: ({ timeMs }) => localTime(timeMs) },
  {
    title: 'Point',
    value: ({ id }) => id,
    cell: ({ id, isRequested, isDamaged, staleCount }) => (
      <>
        <code>{id}</code> {isRequested && <Badge>Requested</Badge>}{' '}
        {isDamaged && <Badge tone="bad">Damaged</Badge>}{' '}
        {staleCount > 0 && <Badge tone="warning">Partial</Badge>}
      </>
    ),
  },
  {
    title: 'Topics',
    kind: 'number',
    width: 100,
    isOptional: true,
    value: ({ topicCount }) => topicCount,
    cell: ({ topicCount }) => count(topicCount),
  },
  {
    title: 'Size',
    kind: 'number',
    width: 120,
    isOptional: true,
    value: ({ sizeBytes }) => sizeBytes,
    cell: ({ sizeBytes }) => bytes(sizeBytes),
  },
]

function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${visible(text).replaceAll("'", "'\\''")}'`
}

function RestoreDialog({
  point,
  url,
  isEncrypted,
}: {
  readonly point: string
  readonly url: string
  readonly isEncrypted: boolean
}) {
  const choice = `--point ${shellWord(point)}`
  const key = isEncrypted ? ' --key-file backup.key' : ''
  return (
    <Dialog title={`Restore ${point}`} shape="wide">
      <div className="dialog-body">
        <p>To restore one topic into this cluster, under a new name:</p>
        <pre className="command">sluice topic restore TOPIC {choice} --as NEW-NAME</pre>
        <p>
          To restore the whole cluster, stop all nodes first, and run this on one of them. It shows its plan
          until you add <code>--execute</code>.
        </p>
        <pre className="command">{`sluice restore --from ${shellWord(url)}${key} ${choice} --data-dir DIR`}</pre>
        <Notice tone="info">
          One lost disk needs no restore. Start its node on an empty directory, and it copies from the others.
        </Notice>
      </div>
    </Dialog>
  )
}

function CreateDialog() {
  return (
    <FormDialog
      title="Create a restore point?"
      submitLabel="Create"
      onSubmit={async () => `Created the restore point ${(await command('backup/create', {})).id}`}
    >
      <p>It has everything that is committed now, and is kept until backup.retention.ms has passed.</p>
    </FormDialog>
  )
}

function Status({ backup }: { readonly backup: BackupView }) {
  const { newestPointAgeMs, problem } = backup
  return (
    <>
      {!backup.isEnabled && problem === null && (
        <Notice tone="info">
          Backups are off. To start them, set the broker configs object.store.url and backup.enable=true.
        </Notice>
      )}
      {(backup.isOverdue || problem !== null) && (
        <Notice tone={backup.isOverdue ? 'bad' : 'warning'}>
          {backup.isOverdue ? 'A restore point is overdue.' : 'Backups need attention.'}{' '}
          {problem ?? `About ${bytes(backup.pendingBytes)} wait to be uploaded.`}
        </Notice>
      )}
      {backup.restores.map(({ topic, restoredBytes, sizeBytes, failure }) => (
        <Notice key={topic} tone={failure === null ? 'info' : 'bad'}>
          {failure === null
            ? `Restoring ${topic}: ${bytes(restoredBytes)} of ${bytes(sizeBytes)}`
            : `The restore of ${topic} failed. ${failure}. Delete the topic.`}
        </Notice>
      ))}
      {backup.isEnabled && (
        <Figures
          items={{
            'Age of the newest point': newestPointAgeMs === null ? 'No point' : duration(newestPointAgeMs),
            Interval: duration(backup.intervalMs),
            Retention: duration(backup.retentionMs),
            Stored: bytes(backup.storedBytes),
            Encrypted: backup.isEncrypted ? 'Yes' : 'No',
          }}
        />
      )}
    </>
  )
}

function Points({ url, isEncrypted }: { readonly url: string; readonly isEncrypted: boolean }) {
  const query = useApi('backup/points', {}, { refreshMs: 30_000 })
  const actions: Column<RestorePointView> = {
    title: 'Actions',
    kind: 'actions',
    width: 56,
    cell: ({ id }) => (
      <Button
        label={`How to restore ${id}`}
        icon={ArchiveRestore}
        iconOnly
        onClick={() => openDialog(<RestoreDialog point={id} url={url} isEncrypted={isEncrypted} />)}
      />
    ),
  }
  return (
    <Card title={`Restore points in ${url}`}>
      <Loaded query={query}>
        {({ points, warnings }) => (
          <>
            {warnings.map((warning) => (
              <Notice key={warning} tone="warning">
                {warning}
              </Notice>
            ))}
            <Table
              label="Restore points"
              rows={points}
              columns={[...COLUMNS, actions]}
              keyOf={({ id }) => id}
              empty={<Empty title="No restore points" />}
            />
          </>
        )}
      </Loaded>
    </Card>
  )
}

export function BackupsPage() {
  const query = useApi('backup', {})
  const create = (
    <Action
      label="Create point"
      icon={Plus}
      variant="primary"
      needs="cluster:alter"
      dialog={<CreateDialog />}
    />
  )
  return (
    <Page title="Backups" actions={query.data?.isEnabled && create}>
      <Loaded query={query}>
        {(backup) => (
          <>
            <Status backup={backup} />
            {backup.url !== null && <Points url={backup.url} isEncrypted={backup.isEncrypted} />}
          </>
        )}
      </Loaded>
    </Page>
  )
}
