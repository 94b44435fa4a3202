// Runs in the busybox machine.

import { KERNEL_CASES } from './cases.ts';
import { enterSystemSlice } from './machine.ts';
import { serveCases } from './serve-cases.ts';

enterSystemSlice();
await serveCases(KERNEL_CASES);
