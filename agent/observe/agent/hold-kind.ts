import * as z from 'zod';
import type { Hold } from '../../model/hold.ts';

/** A reason in what an agent has written or answered. A newer one may know more kinds, so any is taken. */
export const holdKind: z.ZodType<Hold['kind']> = z.custom<Hold['kind']>((kind) => typeof kind === 'string');
