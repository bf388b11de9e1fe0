import java.io.File;
import org.apache.iceberg.*;
import org.apache.iceberg.io.*;

/** Expires all old snapshots of each metadata file, and prints the live rows whose files remain. */
public class ExpireSnapshots {
  static File file(String location) {
    return new File(location.replaceFirst("^file:/+", "/"));
  }

  static class LocalFiles implements FileIO {
    public InputFile newInputFile(String location) {
      return Files.localInput(file(location));
    }

    public OutputFile newOutputFile(String location) {
      return Files.localOutput(file(location));
    }

    public void deleteFile(String location) {
      file(location).delete();
    }
  }

  /** Commits in memory, so that only the deletions reach the table's folder. */
  static class Operations extends StaticTableOperations {
    private TableMetadata committed;

    Operations(String location) {
      super(location, new LocalFiles());
    }

    @Override
    public TableMetadata current() {
      return committed == null ? super.current() : committed;
    }

    @Override
    public void commit(TableMetadata base, TableMetadata metadata) {
      committed = metadata;
    }
  }

  public static void main(String[] locations) {
    for (String location : locations) {
      Table table = new BaseTable(new Operations(location), "table");
      table.expireSnapshots().expireOlderThan(Long.MAX_VALUE).commit();
      long rows = 0;
      for (FileScanTask task : table.newScan().planFiles()) {
        rows += file(task.file().path().toString()).exists() ? task.file().recordCount() : 0;
      }
      System.out.println(rows);
    }
  }
}
