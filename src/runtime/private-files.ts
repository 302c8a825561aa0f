/** The interface to the files that `sluice security` and `sluice deploy` keep. Methods throw errors that name the path. */
export interface PrivateFiles {
  absolutePath(path: string): string
  /** Null if the file does not exist. */
  read(path: string): Buffer | null
  /** The names in a directory, or null if it does not exist. */
  list(path: string): string[] | null
  /** Creates the directory and its parents if they are missing, and gives the directory exactly this mode. */
  makeDirectory(path: string, mode: number): void
  /** Fails if the file exists. */
  create(path: string, content: string, mode: number): void
  /** Replaces an existing file atomically, and keeps its mode and owner. */
  replace(path: string, content: string): void
  /** Copies a directory with its modes. Fails if a file exists in `to`. */
  copy(from: string, to: string): void
  rename(from: string, to: string): void
  /** Removes a file, or a directory with its content, if it exists. */
  remove(path: string): void
  /** Of the file system that holds the path. */
  freeBytes(path: string): number
}
