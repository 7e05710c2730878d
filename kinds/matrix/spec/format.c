/* SPDX-License-Identifier: Apache-2.0 */
/* format.c - the table of file signatures. */
#include "kinds/matrix/spec/format.h"

#include <string.h>

#define PYTHON "python3 -c '"
#define TO_CSV ", header=None).to_csv(\"FILE.csv\", header=False, index=False)'"

#define MAGIC(text) text, sizeof text - 1

/* convert: for FORMAT_OTHER, a command that converts the file to a supported format. */
static const struct known {
    const char *magic;
    size_t      len;
    enum format format;
    const char *name, *convert;
} known[] = {
    {MAGIC("\x93NUMPY"), FORMAT_NPY, "", ""},
    {MAGIC("PK\x03\x04"), FORMAT_ZIP, "", ""},
    {MAGIC("PAR1"), FORMAT_OTHER, "a Parquet file",
     PYTHON "import pandas; pandas.read_parquet(\"FILE.parquet\").to_csv(\"FILE.csv\", header=False, index=False)'"},
    {MAGIC("ARROW1"), FORMAT_OTHER, "a Feather file",
     PYTHON "import pandas; pandas.read_feather(\"FILE.feather\").to_csv(\"FILE.csv\", header=False, index=False)'"},
    {MAGIC("\xd0\xcf\x11\xe0"), FORMAT_OTHER, "an Excel workbook",
     PYTHON "import pandas; pandas.read_excel(\"FILE.xls\"" TO_CSV},
    {MAGIC("MATLAB 5.0 MAT-file"), FORMAT_OTHER, "a MATLAB file",
     PYTHON "import numpy, scipy.io; numpy.save(\"FILE.npy\", scipy.io.loadmat(\"FILE.mat\")[\"NAME\"])'"},
    {MAGIC("\x89HDF"), FORMAT_OTHER, "an HDF5 file, as MATLAB 7.3 saves them",
     "in MATLAB writematrix(NAME, \"FILE.csv\"), else " PYTHON
     "import h5py, numpy; numpy.save(\"FILE.npy\", h5py.File(\"FILE.h5\")[\"NAME\"][()])'"},
    {MAGIC("%%MatrixMarket"), FORMAT_OTHER, "a Matrix Market file",
     PYTHON "import numpy, scipy.io, scipy.sparse; numpy.save(\"FILE.npy\", "
            "scipy.sparse.coo_matrix(scipy.io.mmread(\"FILE.mtx\")).toarray())'"},
    {MAGIC("\x1f\x8b"), FORMAT_OTHER, "a gzip file", "gunzip FILE.gz"},
};
#define KNOWN (sizeof known / sizeof *known)

static const struct known *find(const char *start, size_t len)
{
    for (size_t i = 0; i < KNOWN; i++)
        if (len >= known[i].len && !memcmp(start, known[i].magic, known[i].len))
            return &known[i];
    return NULL;
}

enum format format_of(const char *start, size_t len)
{
    const struct known *k = find(start, len);

    if (k)
        return k->format;
    for (size_t i = 0; i < KNOWN; i++)
        if (len < known[i].len && (!len || !memcmp(start, known[i].magic, len)))
            return FORMAT_UNDECIDED;
    return FORMAT_TEXT;
}

enum err format_refuse(const char *start, size_t len, struct fault *why)
{
    const struct known *k = find(start, len);

    if (!k)
        return fault_set(why, ERR_BODY, "use .npy, .npz, CSV or TSV");
    return fault_set(why, ERR_BODY, "this is %s; use .npy, .npz, CSV or TSV. To convert it: %s", k->name, k->convert);
}
