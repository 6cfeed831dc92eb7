// Requests per second by cluster size. scripts/manual/growth.py writes this file from `kvsim growth`.
export const GROWTH = {"nodes": [5, 10, 20, 50, 100], "centre": [111424, 112510, 113718, 113381, 112285], "ring": [321725, 568505, 983170, 1990770, 3518070]};
