/** `PrivateFiles` on the file system. Modes are set explicitly, so the umask has no effect. */
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { resolve } from 'node:path'
import type { PrivateFiles } from '../../private-files.ts'
import { readHostFile } from './host-files.ts'

function create(path: string, content: string, mode: number): void {
  writeFileSync(path, content, { flag: 'wx', mode, flush: true })
  chmodSync(path, mode)
}

export const nodePrivateFiles: PrivateFiles = {
  absolutePath: (path) => resolve(path),
  read: readHostFile,
  list: (path) => (existsSync(path) ? readdirSync(path) : null),
  makeDirectory(path, mode) {
    mkdirSync(path, { recursive: true })
    chmodSync(path, mode)
  },
  create,
  replace(path, content) {
    const target = realpathSync(path)
    const { mode, uid, gid } = statSync(target)
    const temporary = `${target}.tmp`
    rmSync(temporary, { force: true })
    create(temporary, content, mode & 0o777)
    const created = statSync(temporary)
    if (created.uid !== uid || created.gid !== gid) chownSync(temporary, uid, gid)
    renameSync(temporary, target)
  },
  copy: (from, to) =>
    cpSync(from, to, { recursive: true, dereference: true, force: false, errorOnExist: true }),
  rename: renameSync,
  remove: (path) => rmSync(path, { recursive: true, force: true, maxRetries: 3 }),
  freeBytes(path) {
    const { bavail, bsize } = statfsSync(path)
    return bavail * bsize
  },
}
