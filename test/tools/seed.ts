import fc from 'fast-check';

// The same cases at every run, so that a test fails because of a change and never by luck.
fc.configureGlobal({ seed: Number(process.env['NODEQOS_SEED'] ?? 1) });
