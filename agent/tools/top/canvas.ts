import type { Io } from '#agent/io.ts';
import { ansiText, type Capabilities, type Line, widthOf } from './lines.ts';
import type { ScreenSize } from './screen.ts';

/** ECMA-48 and xterm sequences: the alternate screen with a hidden cursor, and erasing. */
const ENTER = '\u001b[?1049h\u001b[?25l';
const LEAVE = '\u001b[?25h\u001b[?1049l';
const CLEAR_SCREEN = '\u001b[2J';
const CLEAR_LINE = '\u001b[K';

/** The terminal's alternate screen. Only rows that have changed are sent, which matters over a slow connection. */
export class Canvas {
  readonly #io: Io;
  readonly #capabilities: Capabilities;
  #isOpen = false;
  #usesAlternateScreen = true;
  #drawn: readonly string[] | undefined;

  constructor(io: Io) {
    const { LC_ALL, LC_CTYPE, LANG, NO_COLOR } = io.env;
    const locale = [LC_ALL, LC_CTYPE, LANG].find((name) => name !== undefined && name !== '') ?? '';
    this.#io = io;
    this.#capabilities = { hasColour: NO_COLOR === undefined, hasUtf8: /utf-?8/i.test(locale) };
  }

  /** The terminal's size, or 80x24 if it reports none, as a serial console does. */
  get size(): ScreenSize {
    const { columns, rows = 0 } = this.#io;
    return rows > 0 ? { columns, rows } : { columns: 80, rows: 24 };
  }

  draw(lines: readonly Line[]): void {
    const { columns } = this.size;
    // Do not erase after a full row: the cursor is still on its last cell, which would be erased too.
    const rows = lines.map(
      (line) => ansiText(line, this.#capabilities) + (widthOf(line) < columns ? CLEAR_LINE : ''),
    );
    const opening = this.#isOpen || !this.#usesAlternateScreen ? '' : ENTER;
    const changes = rows.map((row, index) =>
      row === this.#drawn?.[index] ? '' : `\u001b[${index + 1};1H${row}`,
    );
    this.#io.out([opening, this.#drawn === undefined ? CLEAR_SCREEN : '', ...changes].join(''));
    this.#isOpen = true;
    this.#drawn = rows;
  }

  /** Makes the next `draw` redraw every row. */
  invalidate(): void {
    this.#drawn = undefined;
  }

  /** Restores the screen, until the next frame is drawn. */
  close(): void {
    if (this.#isOpen) this.#io.out(this.#usesAlternateScreen ? LEAVE : `\u001b[${this.size.rows};1H\n`);
    this.#isOpen = false;
    this.invalidate();
  }

  /** Draws on the ordinary screen from now on. That needs no cleanup, so the process may be killed at any time. */
  leaveAlternateScreen(): void {
    if (this.#usesAlternateScreen) this.close();
    this.#usesAlternateScreen = false;
    this.invalidate();
  }
}
